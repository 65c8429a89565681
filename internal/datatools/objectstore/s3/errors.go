package s3

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"

	"github.com/minio/minio-go/v7"

	"github.com/distributedstorage/ds/internal/datatools/objectstore"
)

var (
	errRegion         = errors.New("the bucket is in another region")
	errBeyondEnd      = errors.New("the range begins after the end of the object")
	errRefused        = errors.New("the S3 server refuses the request")
	errNotImplemented = errors.New("the S3 server does not implement the request")
	errRedirect       = errors.New("the server redirects the request: check --s3-endpoint and --s3-region")
	errCold           = fmt.Errorf("%w: the object is in cold storage, and must be restored from there first", objectstore.ErrDenied)
	// errNotS3 is transient, because a proxy may respond in place of a server that is down.
	errNotS3 = fmt.Errorf("%w: the response is not from an S3 server: check --s3-endpoint, and any proxy", objectstore.ErrUnavailable)
	// errConflict is transient, but a multipart upload must start again.
	errConflict = fmt.Errorf("%w: another request has interfered with the upload", objectstore.ErrUnavailable)
)

// classify adds the cause to an error of minio-go. It keeps only the text of a network error, which callers
// could mistake for one of their own connections.
func classify(err error) error {
	if r, ok := errors.AsType[minio.ErrorResponse](err); ok {
		if r.StatusCode == http.StatusNotFound && !isFromS3(r) { // minio-go has made up NoSuchKey or NoSuchBucket
			return fmt.Errorf("%w (404 Not Found)", errNotS3)
		}
		return fmt.Errorf("%w (%s: %.300s)", findCause(r), r.Code, strings.Join(strings.Fields(r.Error()), " "))
	}
	switch {
	case errors.Is(err, errNotEncrypted):
		return errNotEncrypted
	case errors.Is(err, errNotS3):
		return errNotS3
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return fmt.Errorf("the S3 server's certificate is not trusted: --s3-cacert or DS_S3_CACERT names a private CA (%v)", err)
	case errors.Is(err, http.ErrSchemeMismatch):
		return errors.New("the S3 server does not use TLS: begin --s3-endpoint with http://")
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("%w: the connection was silent for --s3-timeout (%v)", objectstore.ErrUnavailable, err)
	}
	return fmt.Errorf("%w: %v", objectstore.ErrUnavailable, err)
}

// isFromS3 reports whether an error has the body or the request ID of an S3 server.
func isFromS3(r minio.ErrorResponse) bool { return r.XMLName.Local != "" || r.RequestID != "" }

func findCause(r minio.ErrorResponse) error {
	if r.Code == "AuthorizationHeaderMalformed" && r.Region == "" && strings.Contains(r.Message, "Credential") {
		return objectstore.ErrCredentials // the access key has a slash, so it is probably the secret key
	}
	switch r.Code {
	case "NoSuchKey":
		return objectstore.ErrNotFound
	case "NoSuchBucket":
		return objectstore.ErrNoBucket
	case "InvalidAccessKeyId", "XAdminUserNotFound", "SignatureDoesNotMatch", "InvalidToken", "InvalidTokenId", "ExpiredToken", "TokenRefreshRequired":
		return objectstore.ErrCredentials
	case "RequestTimeTooSkewed":
		return objectstore.ErrClockSkew
	case "SlowDown", "SlowDownRead", "SlowDownWrite", "Throttling", "ThrottlingException", "KMS.ThrottlingException", "RequestLimitExceeded", "RequestThrottled":
		return objectstore.ErrThrottled
	case "AuthorizationHeaderMalformed", "InvalidRegion", "PermanentRedirect", "TemporaryRedirect", "IllegalLocationConstraintException":
		return fmt.Errorf("%w: check %s", errRegion, strings.TrimSpace("--s3-region "+r.Region))
	case "PreconditionFailed": // the completion of an upload may fail with status 200
		return objectstore.ErrExists
	case "ConditionalRequestConflict", "NoSuchUpload":
		return errConflict
	case "InvalidObjectState":
		return errCold
	case "NotImplemented":
		return errNotImplemented
	case "InternalError", "ServiceUnavailable", "RequestTimeout", "OperationAborted", "BadDigest", "IncompleteBody", "XAmzContentSHA256Mismatch":
		return objectstore.ErrUnavailable
	}
	switch r.StatusCode {
	case http.StatusOK: // the completion of an upload has ended without a result
		if r.XMLName.Local == "" {
			return objectstore.ErrUnavailable
		}
	case http.StatusMovedPermanently, http.StatusFound, http.StatusTemporaryRedirect, http.StatusPermanentRedirect:
		return errRedirect
	case http.StatusUnauthorized:
		return objectstore.ErrCredentials
	case http.StatusForbidden:
		return objectstore.ErrDenied
	case http.StatusConflict:
		return errConflict
	case http.StatusPreconditionFailed:
		return objectstore.ErrExists
	case http.StatusRequestedRangeNotSatisfiable:
		return errBeyondEnd
	case http.StatusTooManyRequests:
		return objectstore.ErrThrottled
	case http.StatusNotImplemented:
		return errNotImplemented
	}
	if r.StatusCode >= 500 || r.StatusCode == http.StatusRequestTimeout {
		return objectstore.ErrUnavailable
	}
	return errRefused
}
