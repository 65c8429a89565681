package main

import (
	"context"
	"fmt"
	"time"

	"github.com/distributedstorage/ds/client"
	"github.com/distributedstorage/ds/internal/kv"
)

type upgradeFormatCmd struct{}

// markInterval is the polling interval while the servers record the level.
const markInterval = 20 * time.Millisecond

const daprWarning = "Dapr uses JSON from level 2 on, and then no longer reads the state that it wrote before. " +
	"If it has state from a lower level, hide JSON: start the routers with --json-commands=false (DS_JSON_COMMANDS=false)."

// sitesChanges says what clients and operators notice from kv.LevelSites on.
const sitesChanges = `From level 3 on:
  - The store reports Redis 8.4.0 instead of 7.4.2. Libraries may then send
    other commands, such as SET IFEQ and DELEX for locks.
  - JSON.DEL of a document's last member deletes the key.
  - Bloom filters (BF.*), XADD IDMP and XNACK are available.
  - Search (FT.*) is available, and MODULE LIST names it. Libraries that look
    for it may then create indexes.
  - SETBIT, SETRANGE and APPEND extend a string up to 512 MiB, unless
    --max-value is set.
  - Function libraries may load with Valkey's "server", and the keyspace
    events o and c are available.
  - The store can have a standby, or become one. Transactions are faster.`

// editsChanges says the same for kv.LevelEdits.
const editsChanges = `From level 4 on:
  - A new expiry or a small change of a long value writes only the change.
  - The archive stores a new expiry without its value. Upgrade standby sites
    and every dsctl that reads the archive first.
  - A switchover between two sites copies no keys.`

// Help implements kong.HelpProvider.
func (c *upgradeFormatCmd) Help() string {
	return "Level 2 adds JSON documents, and edits large strings in place. " +
		"The level rises as far as the releases of all servers and routers allow. " +
		"There is no way back: earlier releases then refuse the data.\n\n" + sitesChanges + "\n\n" + editsChanges +
		"\n\n" + daprWarning
}

// Run raises the format level, and waits until the connected servers have recorded it.
func (c *upgradeFormatCmd) Run(s *session) error {
	var format client.Format
	err := s.withClient(0, false, func(ctx context.Context, router *client.Client) (err error) {
		format, err = router.UpgradeFormat(ctx)
		if err != nil {
			return err
		}
		// The level is durable, so a timeout only leaves servers in format.Unmarked.
		_ = poll(ctx, markInterval, func() bool {
			now, err := router.Format(ctx)
			if err == nil {
				format.Unmarked = now.Unmarked
			}
			return len(format.Unmarked) == 0
		})
		return nil
	})
	if err != nil {
		return unwrapRefusal(err)
	}
	for _, server := range format.Unmarked {
		fmt.Fprintf(s.notes, "dsctl: server %d has yet to record the level, and will do so by itself: check that its disk has room\n", server)
	}
	if format.Level < format.Newest {
		fmt.Fprintf(s.notes, "dsctl: a server or router runs a release that lacks level %d: upgrade it, and run this command again\n", format.Level+1)
	}
	return s.show(format, func() {
		say := fmt.Sprintf("The format level is already %d", format.Level)
		if format.Raised {
			say = fmt.Sprintf("The format level is now %d", format.Level)
		}
		printProblem(s.out, say, "There is no way back to a release before "+format.Release+". "+daprWarning)
		if format.Level >= int(kv.LevelSites) {
			fmt.Fprintln(s.out, sitesChanges)
		}
		if format.Level >= int(kv.LevelEdits) {
			fmt.Fprintln(s.out, editsChanges)
		}
	})
}
