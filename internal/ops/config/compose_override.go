package config

import (
	"fmt"
	"os"
	"path/filepath"
)

// overrideFiles are the files that Compose loads only while COMPOSE_FILE is unset.
var overrideFiles = []string{"compose.override.yml", "compose.override.yaml", "docker-compose.override.yml", "docker-compose.override.yaml"}

// checkComposeOverride refuses to start without a password if Compose may have skipped a file that sets one.
// The password marker does not cover a new store, or one of release 0.3.0.
func (r *Router) checkComposeOverride(f *validator) {
	dir := f.text["compose-dir"]
	if dir == "" || len(f.invalid) > 0 {
		return
	}
	users, err := r.LoadUsers(r.Password)
	if err == nil && !users.NoAuthRequired() {
		return
	}
	if err := ruleOutOverride(dir); err != nil {
		f.add("compose-dir", "no password is set, and %v. With COMPOSE_FILE, Compose ignores an override file, which may hold "+
			"your password. Move the password to .env, or, to run without one, add DS_OVERRIDE_CHECKED=yes to .env", err)
	}
}

// ruleOutOverride returns nil if dir is a Compose project without an override file.
func ruleOutOverride(dir string) error {
	// A Docker daemon on another host mounts an empty directory.
	if _, err := os.Lstat(filepath.Join(dir, "docker-compose.yml")); err != nil {
		return fmt.Errorf("the router can't see the project's files (%w)", err)
	}
	for _, name := range overrideFiles {
		_, err := os.Lstat(filepath.Join(dir, name)) // the target of a link may be outside the mount
		if !os.IsNotExist(err) {
			return fmt.Errorf("the project has %s", name)
		}
	}
	return nil
}
