package standalone

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/router/journal"
	"github.com/distributedstorage/ds/internal/sys/cadence"
	"github.com/distributedstorage/ds/internal/sys/hostfs"
	"github.com/distributedstorage/ds/internal/sys/secret"
)

// The inventory is in a directory of its own, so that a copy reads all its files at nearly the same time.
const inventoryDir, inventoryFile, markPrefix = "inventory", "files.json", "mark-"

// inventory lists the files of the nodes. Beside it is its mark, an empty file that is renamed with each
// revision. A backup that is unpacked over the volume overwrites the inventory, but not the mark. So two marks
// show that the volume has the files of two states.
type inventory struct {
	Store    string // random; empty if the volume has no readable inventory
	Revision int64  // Unix nanoseconds
	Stopped  bool   // the nodes have stopped, so Files is exact
	Files    []string

	settings *config.Standalone
}

func readInventory(s *config.Standalone) *inventory {
	inv := &inventory{settings: s}
	text, err := os.ReadFile(inv.path(inventoryFile))
	if err != nil || json.Unmarshal(text, inv) != nil {
		return &inventory{settings: s}
	}
	return inv
}

func (inv *inventory) path(name string) string {
	return filepath.Join(inv.settings.Data, serverDir(0), inventoryDir, name)
}

func (inv *inventory) markName() string {
	return fmt.Sprintf("%s%s-%019d", markPrefix, inv.Store, inv.Revision)
}

// listOtherMarks returns the marks of other states. A single mark is the inventory's own, even if a crash or
// damage has made their revisions differ.
func (inv *inventory) listOtherMarks() []string {
	var marks []string
	entries, _ := os.ReadDir(inv.path(""))
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), markPrefix) {
			marks = append(marks, e.Name())
		}
	}
	if len(marks) < 2 {
		return nil
	}
	return slices.DeleteFunc(marks, func(mark string) bool { return mark == inv.markName() })
}

// precedes reports whether a mark is of a later state than the inventory, or of another store.
func (inv *inventory) precedes(mark string) bool {
	return !strings.HasPrefix(mark, markPrefix+inv.Store) || mark > inv.markName()
}

func (inv *inventory) removeOtherMarks() error {
	for _, mark := range inv.listOtherMarks() {
		if err := os.Remove(inv.path(mark)); err != nil {
			return err
		}
	}
	return hostfs.SyncDir(hostfs.FS, inv.path(""))
}

// listNodeFiles returns the sorted paths of the nodes' files, relative to the volume. It omits the journal's
// reserved space and the indexer's rows, which a backup need not have.
func listNodeFiles(s *config.Standalone) (files []string, _ error) {
	dirs := []string{config.RouterDir}
	for n := range countServerDirs(s) {
		dirs = append(dirs, serverDir(n))
	}
	for _, dir := range dirs {
		entries, err := os.ReadDir(filepath.Join(s.Data, dir))
		if err != nil && !os.IsNotExist(err) {
			return nil, err
		}
		for _, e := range entries {
			if !e.IsDir() && !journal.IsBallast(e.Name()) && !config.IsSearchRowsFile(e.Name()) {
				files = append(files, filepath.Join(dir, e.Name()))
			}
		}
	}
	slices.Sort(files)
	return files, nil
}

// update writes a new revision if the inventory is outdated.
func (inv *inventory) update(stopped bool) error {
	files, err := listNodeFiles(inv.settings)
	if err != nil || stopped == inv.Stopped && slices.Equal(files, inv.Files) {
		return err
	}
	next := inventory{
		Store: cmp.Or(inv.Store, rand.Text()), Revision: max(inv.Revision+1, time.Now().UnixNano()),
		Stopped: stopped, Files: files, settings: inv.settings,
	}
	text, _ := json.Marshal(next) // these types can't fail
	if err := os.MkdirAll(inv.path(""), 0o750); err != nil {
		return err
	}
	if err := secret.Replace(inv.path(inventoryFile), string(text)); err != nil {
		return err
	}
	err = os.Rename(inv.path(inv.markName()), inv.path(next.markName()))
	if os.IsNotExist(err) {
		err = os.WriteFile(inv.path(next.markName()), nil, 0o600)
	}
	if err == nil {
		*inv = next
	}
	return err
}

// maintain updates the inventory of running nodes every second, until ctx ends. It ignores errors, such as a
// full disk: the store needs no inventory to run, and the next call tries again.
func (inv *inventory) maintain(ctx context.Context) error {
	if inv.update(false) == nil {
		_ = inv.removeOtherMarks()
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-cadence.After(time.Second):
			_ = inv.update(false)
		}
	}
}

// closeInventory records the files that the stopped nodes have left.
func (s *Store) closeInventory(inv *inventory) {
	switch {
	case s.started.Load():
		_ = inv.update(true)
	case s.hasOpened && inv.Stopped: // the failed start has added files
		_ = inv.update(false)
	}
}
