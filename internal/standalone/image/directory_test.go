package image

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/distributedstorage/ds/internal/sys/hostfs"
	"github.com/distributedstorage/ds/internal/test/require"
)

// parseDirectory reads a path and its properties. By default it is an empty, writable and lasting volume.
func parseDirectory(text string) directory {
	words := strings.Fields(text)
	has := func(word string) bool { return slices.Contains(words, word) }
	d := directory{path: words[0], mount: hostfs.Mount{Point: words[0]}, isWritable: !has("read-only")}
	d.hasStore, d.hasOthers = has("store"), has("others")
	if has("redis") {
		d.redisFiles = []string{"dump.rdb"}
	}
	if has("anonymous") {
		d.mount.Lifetime = hostfs.AnonymousVolume
	}
	if has("layer") {
		d.mount = hostfs.Mount{Point: "/", Lifetime: hostfs.ContainerLayer}
	}
	return d
}

func TestChoiceOfTheDirectory(t *testing.T) {
	for text, want := range map[string]string{
		"/data anonymous":                            "/data",
		"/data anonymous, /w":                        "/w",
		"/data anonymous, /w redis":                  "/w",
		"/data anonymous, /w redis others":           "/w",
		"/data anonymous, /w redis anonymous":        "/w",
		"/data anonymous, /w, /x redis":              "/x",
		"/data anonymous, /w anonymous":              "/data",
		"/data anonymous, /w others":                 "/data",
		"/data anonymous, /w redis read-only":        "/data",
		"/data anonymous, /w redis layer":            "/data",
		"/data anonymous redis, /w":                  "/data",
		"/data anonymous redis, /w redis":            "/w",
		"/data anonymous store, /w redis":            "/data",
		"/data layer, /w":                            "/w",
		"/data, /w redis":                            "/data",
		"/data, /w store redis":                      "/w",
		"/data store, /w store":                      "/data",
		"/data others, /data/redis redis":            "/data/redis",
		"/data others, /data/redis":                  "/data",
		"/data others redis, /data/redis redis":      "/data",
		"/data anonymous, /w redis, /x store others": "/x",
	} {
		var all []directory
		for part := range strings.SplitSeq(text, ",") {
			all = append(all, parseDirectory(part))
		}
		if got := chooseDirectory(all[0], all[1:]).path; got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func createFiles(t *testing.T, names string) (dir string) {
	dir = t.TempDir()
	for name := range strings.FieldsSeq(names) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}
	return dir
}

func TestContentsOfADirectory(t *testing.T) {
	for names, want := range map[string][3]bool{ // a store, Redis' files, others
		"lost+found .gitkeep secret redis-files.json": {},
		"appendonlydir":             {false, true, false},
		"cache.rdb redis.conf":      {false, true, true},
		"router main.go":            {false, false, true},
		"router server-0":           {true, false, true},
		"server-0 redis-files.json": {true, false, true},
	} {
		d := examineDirectory(createFiles(t, names))
		if got := [3]bool{d.hasStore, len(d.redisFiles) > 0, d.hasOthers}; got != want {
			t.Errorf("%s: got %v, want %v", names, got, want)
		}
	}
}

func TestRenamedFilesOfRedisAreRecognized(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "log"), 0o700))
	for name, contents := range map[string]string{
		"redis.db": "REDIS0011\xfa", "journal": "*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n", "log/appendonly.aof.manifest": "",
		".env": "REDIS_PASSWORD=secret",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(contents), 0o600))
	}
	require.Equal(t, strings.Join(examineDirectory(dir).redisFiles, " "), "journal log redis.db")
}

func TestOnlyAnAbsentStockFileIsOmitted(t *testing.T) {
	dir, original := createFiles(t, "present"), stockFiles
	defer func() { stockFiles = original }()
	stockFiles = []string{dir + "/absent", dir + "/present", dir + "/present/unknown"}
	for file, want := range map[string]int{stockFiles[0]: 0, stockFiles[1]: 1, stockFiles[2]: 1, dir + "/own": 1} {
		require.Equal(t, len(omitStockFile([]string{file})), want)
	}
}

func TestLogNamesTheFilesLeftAside(t *testing.T) {
	own, other := createFiles(t, "dump.rdb dump-summary.dfs"), createFiles(t, "appendonly.aof notes.txt")
	t.Chdir(own)
	t.Setenv("REDIS_DATA_DIR", other)
	core, logs := observer.New(zap.WarnLevel)
	logFilesLeftAside(own, zap.New(core))
	for dir, want := range map[string]string{own: "dump-summary.dfs", other: "appendonly.aof"} {
		lines := logs.FilterField(zap.String("directory", hostfs.ResolvePath(dir)))
		require.Equal(t, lines.FilterField(zap.Strings("files", []string{want})).Len(), 1)
	}
}
