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

// users are those of the port.
type users struct {
	path string // of their file; empty = there is none
	// heeds is resp.HeedUsers once anybody may not do everything. It stays: a client may still be one who
	// was deleted.
	heeds atomic.Uint32
	mu    struct {
		sync.Mutex
		*acl.Users
		// keep is told of changes, so that they outlive the port; nil = they don't.
		keep func(Change)
		// file and password are checksums of what the program was given: together they are Change.From.
		file, password string
	}
}

func (u *users) use(f func(*acl.Users)) {
	u.mu.Lock()
	defer u.mu.Unlock()
	before := u.mu.Changes
	f(u.mu.Users)
	if u.mu.Limited() {
		u.heeds.Store(uint32(resp.HeedUsers))
	}
	if u.mu.keep != nil && u.mu.Changes != before {
		u.mu.keep(Change{usersRow, u.mu.file + u.mu.password, u.mu.Lines()})
	}
}

// usersRow is the name of the users among what clients have changed. No setting has it.
const usersRow = "users"

// start reads the file. Then it takes what clients have changed on routers that have led before this one,
// unless the file is another one. Another password is that of default alone.
func (u *users) start(cfg *Config) error {
	u.mu.password = checksum(cfg.Password)
	if _, err := u.load((*acl.Users).LoadAtStart); err != nil {
		return err
	}
	u.mu.keep = cfg.Change
	i := slices.IndexFunc(cfg.Changed, func(c Change) bool { return c.Name == usersRow })
	if i < 0 {
		return nil
	}
	u.use(func(us *acl.Users) {
		password, sameFile := strings.CutPrefix(cfg.Changed[i].From, u.mu.file)
		if !sameFile {
			us.Changes++ // what was kept is over, and does not come back with the earlier file
		} else if us.Take(cfg.Changed[i].To); password != u.mu.password {
			us.Require(cfg.Password)
		}
	})
	return nil
}

func checksum(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

// load reads the file with acl.Users.Load or LoadAtStart.
func (u *users) load(read func(us *acl.Users, path, text string) error) (there bool, err error) {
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
	u.mu.file = checksum(own.Lines())
	u.mu.Unlock()
	if u.path != "" {
		u.use(func(us *acl.Users) { err = read(us, u.path, string(text)) })
	}
	return u.path != "", err
}

// Users implements resp.Host.
func (h *host) Users(f func(*acl.Users)) { h.users.use(f) }

// Random implements resp.Host.
func (h *host) Random(b []byte) { _, _ = rand.Read(b) } // never fails

// LoadUsers implements resp.Host.
func (h *host) LoadUsers() (there bool, err error) { return h.users.load((*acl.Users).Load) }

// SaveUsers implements resp.Host. Where changes are kept anyway, the file stays as the operator wrote it.
func (h *host) SaveUsers() (there bool, err error) {
	if h.Replicated() {
		return true, nil
	}
	if h.users.path == "" {
		return false, nil
	}
	var text string
	h.users.use(func(us *acl.Users) { text, err = us.Text() })
	if err != nil {
		return true, err
	}
	if err := secret.Replace(h.users.path, text); err != nil {
		return true, fmt.Errorf("%s can't be replaced: %w. The router must be able to write its folder: "+
			"in a container, mount the folder and not the file alone", h.users.path, err)
	}
	return true, nil
}
