package config

import (
	"errors"
	"io/fs"
	"net"
	"os"

	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/sys/secret"
)

// servers is the address for servers. Without a secret only this host may reach it.
func (r *routerFlags) servers(f *faults) string {
	switch {
	case r.Servers == "" && r.SecretFile == "":
		return "127.0.0.1:7400"
	case r.Servers == "":
		return ":7400"
	}
	_, err := splitAddress(r.Servers)
	if err == nil && r.SecretFile == "" && !Loopback(r.Servers) {
		f.add("servers", "other hosts may reach %s, and whoever does can be a server: give a --secret-file, or listen on this host alone, such as 127.0.0.1:7400", r.Servers)
	}
	return f.listen("servers", r.Servers)
}

// Loopback reports whether an address to listen on can be reached from this host alone.
func Loopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return err == nil && (host == "localhost" || ip != nil && ip.IsLoopback())
}

// password returns the password of the user default: from the flag, its file, or the secret's file.
func (r *routerFlags) password(f *faults) string {
	switch {
	case r.RequirepassFile != "":
		if r.Requirepass != "" {
			f.add("requirepass-file", "there is a --requirepass too: give one of them")
		}
		text, err := secret.Read(r.RequirepassFile)
		if err != nil {
			f.add("requirepass-file", "%v", err)
		}
		return f.checkPassword("requirepass-file", text)
	case r.Requirepass != "":
		return f.checkPassword("requirepass", r.Requirepass)
	}
	return f.checkPassword("secret-file", secret.Password(r.SecretFile))
}

// checkPassword warns of a password that is probably not the intended one, and returns it.
func (f *faults) checkPassword(setting, password string) string {
	if err := secret.Check(password); err != nil { // docker run --env-file keeps the quotes
		f.warn(setting, "the password %v. Clients must send it exactly so", err)
	}
	return password
}

// users is a file of users that can be read now.
func (f *faults) users(path, password string) string {
	if path == "" {
		return ""
	}
	text, err := os.ReadFile(path)
	if err == nil {
		err = acl.New(password).LoadAtStart(path, string(text))
	}
	if err != nil {
		f.add("users-file", "%v", err)
	}
	return path
}

// secretFile is one that may still have to be made.
func (f *faults) secretFile(path string) string {
	if _, err := secret.Shared(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.add("secret-file", "%v", err)
	}
	return path
}

// madeSecret is one that is there now.
func (f *faults) madeSecret(path string) string {
	if _, err := secret.Make(path); err != nil {
		f.add("secret-file", "%v", err)
	}
	return path
}
