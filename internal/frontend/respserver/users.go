package respserver

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/sys/secret"
)

// users holds a Server's ACL users, and loads and persists them.
type users struct {
	path string // of the ACL file; empty = none
	// checks becomes resp.CheckUsers once any user is restricted. It is never cleared, since a client may
	// still be logged in as a deleted user.
	checks atomic.Uint32
	mu     struct {
		sync.Mutex
		*acl.Users
		// persist is called for each change, so that it outlives the Server. It may be nil.
		persist func(Change)
		// file and password are checksums of the startup configuration. Together they form Change.From.
		file, password string
	}
}

func (u *users) withUsers(f func(*acl.Users)) {
	u.mu.Lock()
	defer u.mu.Unlock()
	before := u.mu.Changes
	f(u.mu.Users)
	if u.mu.Restricted() {
		u.checks.Store(uint32(resp.CheckUsers))
	}
	if u.mu.persist != nil && u.mu.Changes != before {
		u.mu.persist(Change{usersRow, u.mu.file + u.mu.password, u.mu.Snapshot()})
	}
}

// usersRow is the Change.Name under which users are stored. No setting has this name.
const usersRow = "users"

// start loads the ACL file, then applies the changes that clients made under earlier leaders, unless the
// file has changed. A changed startup password overrides only that of the default user.
func (u *users) start(cfg *Config) error {
	u.mu.password = checksum(cfg.Settings.Password)
	if _, err := u.load((*acl.Users).LoadAtStart); err != nil {
		return err
	}
	u.mu.persist = cfg.Change
	i := slices.IndexFunc(cfg.Changed, func(c Change) bool { return c.Name == usersRow })
	if i < 0 {
		return nil
	}
	u.withUsers(func(us *acl.Users) {
		password, sameFile := strings.CutPrefix(cfg.Changed[i].From, u.mu.file)
		if !sameFile {
			us.Changes++ // overwrite the stored users, so that restoring the old file does not revive them
		} else if us.Restore(cfg.Changed[i].To); password != u.mu.password {
			us.SetDefaultPassword(cfg.Settings.Password)
		}
	})
	return nil
}

func checksum(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// load reads the file with acl.Users.Load or LoadAtStart.
func (u *users) load(read func(us *acl.Users, path, text string) error) (hasFile bool, err error) {
	own, text := acl.New(""), []byte(nil)
	if u.path != "" {
		if text, err = os.ReadFile(u.path); err == nil {
			err = read(own, u.path, string(text))
		}
		if err != nil {
			return true, err
		}
	}
	u.mu.Lock()
	u.mu.file = checksum(own.Snapshot())
	u.mu.Unlock()
	if u.path != "" {
		u.withUsers(func(us *acl.Users) { err = read(us, u.path, string(text)) })
	}
	return u.path != "", err
}

// WithUsers implements resp.Host.
func (h *host) WithUsers(f func(*acl.Users)) { h.users.withUsers(f) }

// Random implements resp.Host.
func (h *host) Random(b []byte) { _, _ = rand.Read(b) } // never fails

// LoadUsers implements resp.Host.
func (h *host) LoadUsers() (hasFile bool, err error) { return h.users.load((*acl.Users).Load) }

// SaveUsers implements resp.Host. If changes are replicated, it leaves the operator's file untouched.
func (h *host) SaveUsers() (hasFile bool, err error) {
	if h.Replicated() {
		return true, nil
	}
	if h.users.path == "" {
		return false, nil
	}
	var text string
	h.users.withUsers(func(us *acl.Users) { text, err = us.FileContents() })
	if err != nil {
		return true, err
	}
	if err := secret.Replace(h.users.path, text); err != nil {
		return true, fmt.Errorf("%s can't be replaced: %w. The router must be able to write to its directory: "+
			"in a container, mount the directory, not just the file", h.users.path, err)
	}
	return true, nil
}
