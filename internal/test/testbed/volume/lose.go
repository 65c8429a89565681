package main

import (
	"errors"
	"fmt"

	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/server/store/valuelog"
)

// lose removes keys from a server's volume as if they had never been written. A missing key is an error,
// because the fault would have no effect.
func lose(dir string, database kv.DB, keys []string) (err error) {
	store, err := valuelog.Open(dir, valuelog.Options{})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, store.Close()) }()
	for _, key := range keys {
		if head, _ := store.Head(database, []byte(key)); head.Kind != kv.Live {
			return fmt.Errorf("the volume has no live record of %q in database %d", key, database)
		}
		if _, err := store.Remove(database, []byte(key)); err != nil {
			return err
		}
	}
	_, err = store.Sync()
	return err
}
