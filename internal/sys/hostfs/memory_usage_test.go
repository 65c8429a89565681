package hostfs

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/distributedstorage/ds/internal/test/require"
)

func TestCgroupMemoryBeyond32Bits(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.CopyFS(root, fstest.MapFS{
		"a/memory.max":  {Data: []byte("68719476736\n")},
		"a/memory.stat": {Data: []byte("anon 21474836480\nsock 4294967296\nshmem 8589934592\n")},
	}))
	got, _ := findCgroup(root, "0::/a\n").describe(MemoryLimit{64 << 30, FromCgroup})
	require.Equal(t, got, ContainerMemory{64 << 30, 32 << 30})
}

func TestReadCgroupMemory(t *testing.T) {
	const v1, v2 = "rss 1\ntotal_cache 30\ntotal_rss 60\ntotal_rss_huge 2\ntotal_shmem 5\n", "anon 60\nfile 30\nsock 2\nshmem 5\nanon_thp 4\n"
	const hybrid = "5:cpu,cpuacct:/other\n4:memory:/docker/c\n0::/docker/c\n"
	for name, c := range map[string]struct {
		memberships string
		files       map[string]string
		source      LimitSource
		want        ContainerMemory
	}{
		"version 2":              {"0::/\n", map[string]string{"memory.stat": v2}, FromCgroup, ContainerMemory{100, 33}},
		"ECS":                    {"0::/\n", map[string]string{"memory.stat": v2}, FromECS, ContainerMemory{100, 33}},
		"service":                {"0::/ds.service\n", map[string]string{"memory.stat": "anon 99\n", "ds.service/memory.stat": v2}, FromCgroup, ContainerMemory{100, 33}},
		"version 1":              {hybrid, map[string]string{"memory/memory.stat": v1}, FromCgroup, ContainerMemory{100, 35}},
		"no limit":               {"0::/\n", map[string]string{"memory.stat": v2}, FromMachine, ContainerMemory{}},
		"own setting":            {"0::/\n", map[string]string{"memory.stat": v2}, FromSetting, ContainerMemory{}},
		"setting in a container": {"0::/\n", map[string]string{"memory.stat": v2, "memory.max": "max\n"}, FromSetting, ContainerMemory{100, 33}},
		"setting on a machine":   {"4:memory:/\n", map[string]string{"memory/memory.stat": v1, "memory/memory.limit_in_bytes": "9223372036854771712\n", "memory/release_agent": ""}, FromSetting, ContainerMemory{}},
		"limit of a slice":       {"0::/a/b\n", map[string]string{"a/memory.max": "100\n", "a/memory.stat": v2, "a/b/memory.max": "200\n", "a/b/memory.stat": "anon 1\n"}, FromCgroup, ContainerMemory{100, 33}},
		"no controller":          {"0::/a\n", map[string]string{"memory.stat": v2, "a/cgroup.procs": ""}, FromCgroup, ContainerMemory{}},
		"hidden":                 {hybrid, nil, FromECS, ContainerMemory{}},
		"no cgroups":             {"", map[string]string{"memory.stat": v2}, FromCgroup, ContainerMemory{}},
	} {
		root, files := t.TempDir(), fstest.MapFS{}
		for name, text := range c.files {
			files[name] = &fstest.MapFile{Data: []byte(text)}
		}
		require.NoError(t, os.CopyFS(root, files))
		got, limited := findCgroup(root, c.memberships).describe(MemoryLimit{100, c.source})
		if got != c.want || limited != (c.want.Limit > 0) {
			t.Errorf("%s: got %+v, %t", name, got, limited)
		}
	}
}
