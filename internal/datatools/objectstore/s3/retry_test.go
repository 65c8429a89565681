package s3_test

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/distributedstorage/ds/internal/datatools/objectstore"
	"github.com/distributedstorage/ds/internal/datatools/objectstore/s3"
	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/s3test"
)

func TestPageOfAProxyIsAnOutage(t *testing.T) {
	t.Parallel()
	for name, page := range map[string]http.HandlerFunc{
		"no route":    http.NotFound,
		"maintenance": func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<html><body>back soon</body></html>") },
		"empty":       func(http.ResponseWriter, *http.Request) {},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := open(t, mock(t, page))
			s3.SetRetryTimeout(s, 0)
			_, err := s.Read(t.Context(), "a", 0, 1)
			for _, err := range []error{err, create(t, s), s.List(t.Context(), "", nil), s.Delete(t.Context(), "a")} {
				require.ErrorIs(t, err, objectstore.ErrUnavailable)
			}
		})
	}
}

func TestFailedStepOfAMultipartUploadIsRepeated(t *testing.T) {
	t.Parallel()
	for query, fault := range map[string]s3test.Fault{
		"partNumber=2": s3test.Refuse(409, "OperationAborted"),
		"partNumber=1": func(http.ResponseWriter, *http.Request, http.Handler) {},
		"uploadId":     func(w http.ResponseWriter, _ *http.Request, _ http.Handler) { fmt.Fprint(w, "  ") },
	} {
		var failed atomic.Bool
		var uploads atomic.Int32
		s := open(t, mock(t, func(w http.ResponseWriter, r *http.Request) {
			switch body, _ := io.ReadAll(r.Body); {
			case strings.HasPrefix(r.URL.RawQuery, query) && !failed.Swap(true):
				fault(w, r, nil)
			case r.URL.Query().Has("uploads"):
				fmt.Fprintf(w, "<Result><UploadId>%d</UploadId></Result>", uploads.Add(1))
			case r.Method == http.MethodPut:
				w.Header().Set("ETag", "part-tag")
			case strings.Count(string(body), "part-tag") == 2:
				fmt.Fprint(w, "<Result><Bucket>b</Bucket></Result>")
			default:
				s3test.Refuse(400, "InvalidPart")(w, r, nil)
			}
		}))
		s3.SetPartBytes(s, 2)
		require.NoError(t, create(t, s))
		require.Equal(t, failed.Load(), true)
		require.Equal(t, uploads.Load(), 1)
	}
}

func TestRefusedCredentialsAreObtainedAgain(t *testing.T) {
	token := require.WriteTempFile(t, "old")
	c := mock(t, func(w http.ResponseWriter, r *http.Request) {
		if w.Header().Set("ETag", "e"); r.Header.Get("X-Amz-Security-Token") != "new" {
			_ = os.WriteFile(token, []byte("new"), 0o600)
			s3test.Refuse(400, "ExpiredToken")(w, r, nil)
		}
	})
	c.SessionToken.File = token
	require.NoError(t, create(t, open(t, c)))

	service := mockRoleService(t)
	require.NoError(t, os.WriteFile(token, []byte("old"), 0o600))
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", token)
	if got := s3.RoleEndpoint(); got != service {
		t.Fatalf("the request would go to %q", got)
	}
	c.Keys, c.InstanceCredentials = s3.Keys{}, true
	require.NoError(t, create(t, open(t, c)))
}

func TestThrottledFirstRequestHasTheWholeTimeout(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	s := open(t, mock(t, func(w http.ResponseWriter, r *http.Request) {
		if w.Header().Set("ETag", "e"); requests.Add(1) <= 2 {
			s3test.Refuse(503, "SlowDown")(w, r, nil)
		}
	}))
	s3.SetFirstTimeout(s, 0)
	require.NoError(t, create(t, s))
}
