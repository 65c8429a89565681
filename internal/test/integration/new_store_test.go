package integration

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/distributedstorage/ds/internal/test/require"
	"github.com/distributedstorage/ds/internal/test/s3test"
	"github.com/distributedstorage/ds/internal/test/testbed"
)

const (
	foreignRefusal   = "LOADING This store is new, but its archive has the data of another store"
	uncheckedRefusal = "LOADING This store has yet to check its archive"
	restoringRefusal = "LOADING This new store is being restored"
	containerCheck   = "/healthz?exclude=quorum&exclude=certificate&exclude=standby"
)

// startLostArchive returns an archive with the key "first", whose store is gone.
func startLostArchive(t *testing.T) string {
	location := t.TempDir()
	startPrimary(t, location, nil).process.Close()
	return location
}

func (s *site) awaitRefusal(text string) (refusal string) {
	s.t.Helper()
	require.Eventually(s.t, text, func() bool {
		err := s.set("refused")
		if err == nil {
			s.t.Fatal("a new store has accepted a write")
		}
		refusal = err.Error()
		return strings.HasPrefix(refusal, text)
	})
	return refusal
}

func (s *site) restart() {
	s.t.Helper()
	s.process.Close()
	s.start()
}

func (s *site) moveArchive(location string) {
	s.process.Args[slices.Index(s.process.Args, "--archive")+1] = location
}

func awaitProbe(t *testing.T, ops, route string, status int, part string) {
	t.Helper()
	require.Eventually(t, route, func() bool {
		response, err := http.Get("http://" + ops + route)
		if err != nil {
			return false
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		return response.StatusCode == status && strings.Contains(string(body), part)
	})
}

// recoverByMessage checks that a store withholds its data, and runs the restore that its error names.
func (s *site) recoverByMessage(ops string) {
	t, ctx := s.t, s.t.Context()
	refusal := s.awaitRefusal(foreignRefusal)
	for _, words := range [][]any{{"GET", "first"}, {"DBSIZE"}, {"SCAN", 0}, {"EVAL", "return 1", 0}, {"BGSAVE"}} {
		require.ErrorContains(t, s.db.Do(ctx, words...).Err(), foreignRefusal)
	}
	require.NoError(t, s.db.Publish(ctx, "channel", "message").Err())
	require.Equal(t, strings.Contains(s.db.Info(ctx, "replication").Val(), "role:slave"), true)
	awaitProbe(t, ops, "/readyz", http.StatusServiceUnavailable, "--take-over")
	awaitProbe(t, ops, containerCheck, http.StatusOK, "")
	awaitProbe(t, ops, "/serving", http.StatusOK, "")
	awaitProbe(t, ops, "/livez", http.StatusOK, "")
	s.expect(0, "", "converged --wait") // as the hooks of the Helm chart do

	restore := regexp.MustCompile(`"dsctl (restore .*?)"`).FindStringSubmatch(refusal)[1]
	s.expect(0, "dry run", restore+" --dry-run")
	s.awaitRefusal(foreignRefusal)
	s.expect(0, "1 keys restored", restore)
	require.Equal(t, s.has("first"), true)
	require.Equal(t, strings.Contains(s.db.Info(ctx, "replication").Val(), "role:master"), true)
	awaitProbe(t, ops, "/readyz", http.StatusOK, "")
	s.setArchived("second")
}

func TestLostVolumeIsRecoveredByTheRefusal(t *testing.T) {
	t.Parallel()
	t.Run("one container", func(t *testing.T) {
		t.Parallel()
		s := startSite(t, startLostArchive(t), nil)
		s.awaitRefusal(foreignRefusal)
		s.restart()
		s.recoverByMessage(s.process.Flag("--ops"))
	})
	t.Run("one router", func(t *testing.T) {
		t.Parallel()
		store := defineStore(t, testbed.Config{Routers: 1, Flags: []string{"--archive", startLostArchive(t)}})
		s := newSite(t, store.Direct, nil)
		for range 2 { // without servers, the archiver can read the archive, but the router can't judge it
			store.startRouter()
			s.awaitRefusal(uncheckedRefusal)
			require.NoError(t, store.Router.Stop())
		}
		require.NoError(t, store.StartInSync(store.ctx))
		s.recoverByMessage(store.Ops)
	})
	t.Run("three routers", func(t *testing.T) {
		t.Parallel()
		store := defineStore(t, testbed.Config{Routers: 3, Flags: []string{"--archive", startLostArchive(t)}})
		require.NoError(t, store.StartInSync(store.ctx))
		store.routersCaughtUp()
		newSite(t, store.Direct, nil).awaitRefusal(foreignRefusal)
		leader := store.leader()
		leader.Kill()
		survivor := store.Routers[(slices.Index(store.Routers, leader)+1)%3]
		newSite(t, survivor.Flag("--clients"), nil).recoverByMessage(survivor.Flag("--ops"))
	})
}

func TestOtherWaysOnFromAForeignArchive(t *testing.T) {
	t.Parallel()
	location := startLostArchive(t)
	for name, choose := range map[string]func(*site){
		"standby": func(s *site) {
			s.expect(0, "it has the writes up to", "standby start --wait")
			s.awaitKey("first")
		},
		"new prefix": func(s *site) {
			s.moveArchive(s.t.TempDir())
			s.restart()
			s.setArchived("own")
		},
		"restore as a copy": func(s *site) {
			s.expect(0, "1 keys restored", "restore "+location)
			require.Equal(s.t, s.has("first"), true)
			s.restart()
			require.NoError(s.t, s.set("own"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startSite(t, location, nil)
			s.awaitRefusal(foreignRefusal)
			choose(s)
		})
	}
}

func TestNewStoreHasNoBackup(t *testing.T) {
	t.Parallel()
	s, file := startSite(t, startLostArchive(t), nil), filepath.Join(t.TempDir(), "empty.rdb")
	s.awaitRefusal(foreignRefusal)
	s.expect(2, "--take-over", "--timeout 1s backup "+file)
	_, err := os.Stat(file)
	require.ErrorIs(t, err, os.ErrNotExist)
}

// A restore loads libraries, collections and other keys through different connections.
func TestNewStoreServesNoPartOfARestore(t *testing.T) {
	t.Parallel()
	const keys = 20_000
	location, ctx := t.TempDir(), t.Context()
	lost := startPrimary(t, location, nil)
	require.NoError(t, lost.db.FunctionLoad(ctx, "#!lua name=l\nredis.register_function('f', function() end)").Err())
	p := lost.db.Pipeline()
	for i := range keys - 1 {
		p.Set(ctx, strconv.Itoa(i), "v", 0)
	}
	require.Success(t)(p.Exec(ctx))
	lost.setArchived("first")
	lost.process.Close()

	s := startSite(t, location, nil)
	s.awaitRefusal(foreignRefusal)
	restore := s.prepareDsctl("restore --take-over " + location)
	require.NoError(t, restore.Start())
	var served int64
	require.Eventually(t, "the store serves", func() bool {
		size := s.db.DBSize(ctx)
		served = size.Val()
		return size.Err() == nil
	})
	require.NoError(t, restore.Wait())
	require.Equal(t, served, keys)
}

func TestNewStoreServesNoPartOfAnInterruptedRestore(t *testing.T) {
	t.Parallel()
	location := t.TempDir()
	lost := startPrimary(t, location, nil)
	require.NoError(t, lost.db.RPush(t.Context(), "queue", "a", "b").Err())
	require.NoError(t, lost.db.RPush(t.Context(), "x", "a").Err())
	lost.setArchived("second")
	lost.process.Close()
	for name, goOn := range map[string]func(*site){
		"run again": func(s *site) {
			status, out := s.dsctl("restore --take-over --missing " + location)
			if status != 0 && status != 3 { // 3 lists the other queue, if it has arrived
				s.t.Fatal(out)
			}
			require.Equal(s.t, s.db.DBSize(s.t.Context()).Val(), 4)
		},
		"give up": func(s *site) {
			at := slices.Index(s.process.Args, "--archive")
			s.process.Args = slices.Delete(s.process.Args, at, at+2)
			s.restart()
			s.awaitRefusal(restoringRefusal)
			s.expect(0, "", "archive stop")
			s.awaitKey("first")
			s.process.Args = append(s.process.Args, "--archive", s.t.TempDir())
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := startSite(t, location, nil)
			s.awaitRefusal(foreignRefusal)
			// The restore writes the strings, and then fails at the list "x".
			require.NoError(t, s.db.Do(t.Context(), "ACL", "SETUSER", "half", "on", ">word", "+@all", "~[^x]*").Err())
			s.expect(2, "the restore is incomplete", "--user half --password word restore "+location)
			s.awaitRefusal(restoringRefusal)
			s.process.Kill()
			s.start()
			s.awaitRefusal(restoringRefusal)

			goOn(s)
			s.restart()
			s.awaitKey("first")
		})
	}
}

func TestOnlyAFirstStartNeedsTheBucket(t *testing.T) {
	t.Parallel()
	bucket := s3test.Start(t)
	bucket.SetFault(s3test.Outage)
	s := startSite(t, bucket.URL("shop"), bucket.Env())
	s.awaitRefusal(uncheckedRefusal)
	bucket.SetFault(nil)
	awaitRestorePoint(t, s.db)

	require.NoError(t, s.process.Stop())
	bucket.SetFault(s3test.Outage)
	s.start()
	require.NoError(t, s.set("key")) // the store was empty, but knew its archive

	s.moveArchive(bucket.URL("other"))
	for range 2 { // the second start finds an archive that has never had a restore point
		s.restart()
		require.Equal(t, s.has("key"), true)
	}
}
