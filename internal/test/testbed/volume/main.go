// Command volume modifies the volume of a stopped container. Usage:
//
//	volume empty DIR
//	volume copy FROM TO
//	volume lose DIR DATABASE KEY...
package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/distributedstorage/ds/internal/kv"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "volume:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	switch {
	case len(args) == 2 && args[0] == "empty":
		return empty(args[1])
	case len(args) == 3 && args[0] == "copy":
		return replace(args[1], args[2])
	case len(args) > 3 && args[0] == "lose":
		database, err := strconv.Atoi(args[2])
		if err != nil {
			return err
		}
		return lose(args[1], kv.DB(database), args[3:])
	}
	return fmt.Errorf("invalid arguments %q; usage: empty DIR, copy FROM TO, lose DIR DATABASE KEY [KEY]", args)
}

// empty removes the contents of dir. It keeps dir itself, which is a mount point.
func empty(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := os.RemoveAll(filepath.Join(dir, e.Name())); err != nil {
			return err
		}
	}
	return nil
}

// replace replaces the contents of to with those of from. It rejects an empty source, which would amount to
// a wipe.
func replace(from, to string) error {
	entries, err := os.ReadDir(from)
	if err == nil && len(entries) == 0 {
		err = fmt.Errorf("%s is empty", from)
	}
	if err != nil {
		return err
	}
	if err := empty(to); err != nil {
		return err
	}
	return os.CopyFS(to, os.DirFS(from))
}
