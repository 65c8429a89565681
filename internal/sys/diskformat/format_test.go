package diskformat

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/distributedstorage/ds/internal/sys/build"
	"github.com/distributedstorage/ds/internal/test/require"
)

func newVolume(t *testing.T, content string) vfs.FS {
	t.Helper()
	fs := vfs.NewMem()
	err := fs.MkdirAll("v", 0o755)
	if err == nil && content != "" {
		err = write(fs, "v/"+markerName, content)
	}
	require.NoError(t, err)
	return fs
}

func TestCheck(t *testing.T) {
	own := encodeMarker("server", Server.Formats[0])
	for content, want := range map[string]string{
		"":  "",
		own: "",
		encodeMarker("server", Format{Server.Newest().Number + 1, "7.8.9"}): "written by release 7.8.9 or later: run that release",
		encodeMarker("router", Router.Formats[0]):                           "the volume of a router",
		encodeMarker("server", Format{1, ""}):                               "corrupt",
		strings.Replace(own, "1", "3", 1):                                   "corrupt",
		own[:len(own)-1]:                                                    "corrupt",
		own + "x":                                                           "corrupt",
		"\n":                                                                "corrupt",
	} {
		err := Server.Check(newVolume(t, content), "v")
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", content, err, want)
		}
		if errors.Is(err, ErrDamaged) != (want == "corrupt") {
			t.Errorf("%q: wrong ErrDamaged classification of %v", content, err)
		}
	}
}

// The marker's text is a stored format, and must never change.
func TestWriteMarker(t *testing.T) {
	fs := newVolume(t, "")
	for range 2 {
		require.NoError(t, errors.Join(Router.WriteMarker(fs, "v", Router.Formats[0]), Router.Check(fs, "v")))
	}
	if err := Server.Check(fs, "v"); err == nil {
		t.Error("a server accepts a router's volume")
	}
	for kind, want := range map[*Kind]string{&Server: "server 1 0.1.0 ", &Router: "router 2 0.1.0 "} {
		if got := encodeMarker(kind.Name, kind.Formats[0]); !strings.HasPrefix(got, want) {
			t.Errorf("%q", got)
		}
	}
}

// embed/stories opens a sample volume of each format. An unreleased format has none yet.
func TestEachFormatHasASample(t *testing.T) {
	for _, f := range append(Server.Formats, Router.Formats...) {
		if f.Release+"-dev" == build.Release {
			continue
		}
		if _, err := os.Stat("../../../embed/stories/testdata/volumes/" + f.Release + ".tar.zst"); err != nil {
			t.Errorf("format %d: have the test of those samples write one: %v", f.Number, err)
		}
	}
}
