package config

import (
	"errors"
	"io/fs"
	"net"
	"os"

	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/sys/secret"
)

// servers returns the listen address for servers. Without a secret it must be a loopback address.
func (r *routerFlags) servers(f *validator) string {
	switch {
	case r.Servers == "" && r.SecretFile == "":
		return "127.0.0.1:7400"
	case r.Servers == "":
		return ":7400"
	}
	_, err := splitAddress(r.Servers)
	if err == nil && r.SecretFile == "" && !Loopback(r.Servers) {
		f.add("servers", "other hosts may reach %s and join as servers without authentication: set --secret-file, or use a loopback address such as 127.0.0.1:7400", r.Servers)
	}
	return f.listen("servers", r.Servers)
}

// Loopback reports whether a listen address is reachable only from this host.
func Loopback(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip := net.ParseIP(host)
	return err == nil && (host == "localhost" || ip != nil && ip.IsLoopback())
}

// password returns the default user's password, from --requirepass, --requirepass-file or --secret-file.
func (r *routerFlags) password(f *validator) string {
	switch {
	case r.RequirepassFile != "":
		if r.Requirepass != "" {
			f.add("requirepass-file", "conflicts with --requirepass: set only one of them")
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
func (f *validator) checkPassword(setting, password string) string {
	if err := secret.Check(password); err != nil { // docker run --env-file keeps the quotes
		f.warn(setting, "the password %v. Clients must send it exactly as written", err)
	}
	return password
}

// usersFile checks that the ACL file at path can be loaded, and returns path.
func (f *validator) usersFile(path, password string) string {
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

// secretFile checks the secret file, which need not exist yet, and returns path.
func (f *validator) secretFile(path string) string {
	if _, err := secret.Shared(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.add("secret-file", "%v", err)
	}
	return path
}

// ensureSecretFile creates the secret file if it is missing, and returns path.
func (f *validator) ensureSecretFile(path string) string {
	if _, err := secret.LoadOrCreate(path); err != nil {
		f.add("secret-file", "%v", err)
	}
	return path
}
