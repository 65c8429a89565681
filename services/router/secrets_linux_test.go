package main

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

// TestMain runs the router itself when TestSecrets starts the test binary.
func TestMain(m *testing.M) {
	if os.Getenv("DS_TEST_PROGRAM") != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

// Every password in the test contains this word.
const word = "hunter"

// TestSecrets checks that passwords don't leak. It sends right and wrong ones in every way, then searches
// the process list, the log, the files and the replies.
func TestSecrets(t *testing.T) {
	require.SkipInQuickRun(t, "starts the router")
	dir := t.TempDir()
	data, users := filepath.Join(dir, "data"), filepath.Join(dir, "users")
	require.NoError(t, os.WriteFile(users, []byte("user old on >"+word+"0 +@all\n"), 0o644))
	addr := testbed.FreePort().String()
	var log bytes.Buffer
	cmd := exec.CommandContext(t.Context(), os.Args[0], "--requirepass", word+"1", "--users-file", users, "--data", data,
		"--clients", addr, "--servers", "127.0.0.1:0", "--ops", "127.0.0.1:0", "--log-level", "debug")
	cmd.Env, cmd.Stderr = append(os.Environ(), "DS_TEST_PROGRAM=1"), &log
	require.NoError(t, cmd.Start())
	places := collectOutputs(t, addr)
	list, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", cmd.Process.Pid))
	if err != nil || !strings.Contains(string(list), "--requirepass") {
		t.Errorf("the list of processes has %q, %v", list, err)
	}
	places["the list of processes"] = string(list)
	_ = cmd.Process.Signal(os.Interrupt)
	_ = cmd.Wait()
	places["the log"] = log.String()
	for place, text := range places {
		if strings.Contains(text, word) || text == "" {
			t.Errorf("%s has a password, or nothing:\n%s", place, text)
		}
	}
	checkPrivate(t, data)
	checkPrivate(t, users)
	if text, _ := os.ReadFile(users); strings.Contains(string(text), word) || !strings.Contains(string(text), "user app on #") {
		t.Errorf("the file of users has\n%s", text)
	}
}

// collectOutputs sends passwords to a router, and returns its replies and MONITOR output by source.
func collectOutputs(t *testing.T, addr string) map[string]string {
	t.Helper()
	client := redis.NewClient(&redis.Options{Addr: addr, Password: word + "1", MaxRetries: -1, DisableIdentity: true})
	defer client.Close()
	err := testbed.Until(t.Context(), testbed.WaitTimeout, "a router", func(ctx context.Context) (bool, string) {
		err := client.Ping(ctx).Err()
		return err == nil, fmt.Sprint(err)
	})
	require.NoError(t, err)
	monitor := require.Dial(t, addr)
	_ = monitor.SetDeadline(time.Now().Add(time.Minute))
	fmt.Fprintf(monitor, "AUTH %s1\r\nMONITOR\r\n", word)
	shown := bufio.NewScanner(monitor)
	for range 2 {
		if shown.Scan(); shown.Text() != "+OK" {
			t.Fatal(shown.Text(), shown.Err())
		}
	}

	places := map[string]string{}
	call := func(words ...any) string {
		text, err := client.Do(t.Context(), words...).Result()
		if err != nil {
			places["an error"] += err.Error() + "\n"
		}
		return fmt.Sprint(text)
	}
	call("CONFIG", "SET", "slowlog-log-slower-than", 0)
	for _, words := range []string{
		"ACL SETUSER app on >%s2 ~* +@all", "ACL SETUSER app <%s3", "ACL SETUSER app #%s", "ACL SAVE",
		"AUTH %s4", "AUTH app %s5", "AUTH app %s2", "AUTH default %s1", "HELLO 2 AUTH app %s2", "HELLO 2 AUTH app %s6", "AUTH default %s1",
		"ACL DRYRUN app AUTH default %s1", "CONFIG SET requirepass %s7", "CONFIG SET requirepass %s8 nope 1", "ACL SAVE",
	} {
		var args []any
		for w := range strings.FieldsSeq(strings.ReplaceAll(words, "%s", word)) {
			args = append(args, w)
		}
		call(args...)
	}
	places["SLOWLOG"] = call("SLOWLOG", "GET", -1)
	places["INFO"], places["ACL LOG"], places["CLIENT LIST"] = call("INFO", "everything"), call("ACL", "LOG"), call("CLIENT", "LIST")
	call("ECHO", "the end")
	for !strings.Contains(places["MONITOR"], "the end") && shown.Scan() {
		places["MONITOR"] += shown.Text() + "\n"
	}
	return places
}

// checkPrivate fails the test for each file that other users can access.
func checkPrivate(t *testing.T, folder string) {
	t.Helper()
	err := filepath.WalkDir(folder, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err == nil && info.Mode().Perm()&0o077 != 0 {
			t.Errorf("others may read %s: %v", path, info.Mode())
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
}
