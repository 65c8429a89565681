package config

import (
	"io"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestArchiveLocation(t *testing.T) {
	t.Setenv("DS_S3_SECRET_KEY", "hidden")
	parse := func(location string) (Router, error) {
		r, _, err := ParseRouter([]string{"--data", t.TempDir(), "--archive", location}, "", io.Discard)
		return r, err
	}
	r, err := parse("s3://backups/shop")
	require.NoError(t, err)
	require.Equal(t, r.Archive, "s3://backups/shop")
	require.Equal(t, r.ArchiveKeep, "") // a default would replace the period that the archive records
	require.Equal(t, strings.Contains(r.Unknown, "DS_S3"), false)
	for _, location := range []string{"s3://", "s3:/backups", "https://backups", "s3://key:hidden@backups"} {
		_, err := parse(location)
		require.ErrorContains(t, err, "--archive", "DS_S3_")
		require.Equal(t, strings.Contains(err.Error(), "hidden"), false)
	}
}

func TestRoutersMustShareTheArchive(t *testing.T) {
	data := t.TempDir()
	_, _, err := ParseRouter([]string{"--data", data, "--archive", data + "/a", "--routers=a:1,b:1,c:1"}, "", io.Discard)
	require.ErrorContains(t, err, "each router would have its own")
}
