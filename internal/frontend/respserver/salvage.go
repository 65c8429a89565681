package respserver

import (
	"strings"

	"github.com/distributedstorage/ds/internal/command/acl"
)

// OverrideStoredPassword edits the rows of Store.SaveSetting, so that the next start gives the default user
// the configured password. It is for rows that may be outdated. The other users stay.
func OverrideStoredPassword(rows map[string]string) {
	delete(rows, passwordSetting)
	from, users, found := strings.Cut(rows[usersRow], "\x00")
	if found {
		noPassword := checksum("")
		file := from[:max(0, len(from)-len(noPassword))]
		rows[usersRow] = file + noPassword + "\x00" + users
	}
}

// HasStoredPassword reports whether the rows of Store.SaveSetting make clients authenticate, if no password
// is configured.
func HasStoredPassword(rows map[string]string) bool {
	from, snapshot, _ := strings.Cut(rows[usersRow], "\x00")
	users := acl.New("")
	users.Restore(snapshot)
	return strings.HasSuffix(from, checksum("")) && !users.NoAuthRequired()
}
