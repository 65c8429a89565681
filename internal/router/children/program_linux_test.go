package children

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
)

func runChild(t *testing.T, p *Program) string {
	t.Helper()
	env := Env{Program: p}
	cmd, release, err := env.childCommand(t.Context(), closeConn)
	require.NoError(t, err)
	defer release()
	var output strings.Builder
	cmd.Dir = t.TempDir() // as for a dump
	require.NoError(t, runWithOutput(cmd, &output))
	return output.String()
}

func TestChildIsOfItsRoutersRelease(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	path := filepath.Join(dir, "dsctl")
	install := func(content []byte) { // as dpkg does
		require.NoError(t, os.WriteFile(path+".new", content, 0o700))
		require.NoError(t, os.Rename(path+".new", path))
	}
	require.Equal(t, OpenProgram(), nil)

	self, err := os.ReadFile("/proc/self/exe")
	require.NoError(t, err)
	install(self) // see TestMain
	program := OpenProgram()
	defer program.Close()
	const first = "the first release, named dsctl\n"
	require.Equal(t, runChild(t, program), first)

	install([]byte("#!/bin/sh\necho $0\n"))
	require.Equal(t, runChild(t, program), first)
	require.Equal(t, runChild(t, OpenProgram()), path+"\n") // a script keeps its path

	require.NoError(t, os.Remove(path))
	require.Equal(t, runChild(t, program), first)
}

func TestReinstallingRepairsAnOverwrittenProgram(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	path := filepath.Join(dir, "dsctl")
	self, err := os.ReadFile("/proc/self/exe")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, self, 0o700))
	program := OpenProgram()
	defer program.Close()

	require.NoError(t, os.WriteFile(path, self[:1000], 0o700)) // as an interrupted cp does
	require.NoError(t, os.Remove(path))
	require.NoError(t, os.WriteFile(path, []byte("#!/bin/sh\necho reinstalled\n"), 0o700))
	require.Equal(t, runChild(t, program), "reinstalled\n")
}
