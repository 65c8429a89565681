package peers

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/bits"
	"strings"

	"github.com/distributedstorage/ds/internal/coord/rows"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Collections is the switch that ends a store's compatibility with the releases that have only strings. The
// first write of a collection sets it, and afterwards the router refuses servers of those releases. That
// write is refused if it would exclude a process that the store still uses.
//
// The write need not wait for the switch's journal row. A hint for it follows the row in the journal, and a
// server that stores it demands wire.CollectionsProtocol in every later hello, which sets the switch again.
type Collections struct {
	Enabled bool
	// upgraded is the bitmap of the servers whose latest session had wire.CollectionsProtocol. It is stored,
	// so that a server that is down does not block the switch after a router restart.
	upgraded uint64
	epoch    uint64 // in which upgraded was last stored
}

// RestoreEnabled loads the row rows.CollectionsKey, and reports whether key is that row's.
func (u *Collections) RestoreEnabled(key []byte) bool {
	u.Enabled = bytes.Equal(key, rows.CollectionsKey)
	return u.Enabled
}

// RestoreUpgraded loads the row rows.UpgradedKey.
func (u *Collections) RestoreUpgraded(b []byte) {
	if len(b) == 16 {
		u.upgraded, u.epoch = binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint64(b[8:])
	}
}

// ExpireUpgraded forgets the upgraded servers unless they were stored in the last epoch that had sessions.
// A router of an earlier release does not maintain the row, and servers may have been downgraded with it.
func (u *Collections) ExpireUpgraded(lastEpoch uint64) {
	if u.epoch != lastEpoch {
		u.upgraded = 0
	}
}

// RenewUpgraded stores the upgraded servers for the current epoch. Call it before the epoch's first session.
func (c *Peers) RenewUpgraded() { c.putUpgraded(c.Collections.upgraded) }

// RecordProtocol stores whether the server's new session supports collections.
func (c *Peers) RecordProtocol(s *Server) {
	upgraded := c.Collections.upgraded &^ (1 << s.Number)
	if s.Protocol >= wire.CollectionsProtocol {
		upgraded |= 1 << s.Number
	}
	c.putUpgraded(upgraded)
}

func (c *Peers) putUpgraded(upgraded uint64) {
	u := &c.Collections
	if u.Enabled || upgraded == u.upgraded && u.epoch == c.Config.Epoch {
		return
	}
	u.upgraded, u.epoch = upgraded, c.Config.Epoch
	row := binary.LittleEndian.AppendUint64(c.Journal.NumBuf[:0], u.upgraded)
	c.Journal.Put(rows.UpgradedKey, binary.LittleEndian.AppendUint64(row, u.epoch))
}

// outdatedServers returns the bitmap of the servers that block the switch. A server that has never had a
// session holds no data, and one that is neither a member nor connected is not in use.
func (c *Peers) outdatedServers() (set uint64) {
	for i := range c.Servers {
		s := &c.Servers[i]
		outdated := s.Protocol < wire.CollectionsProtocol
		if s.Protocol == 0 { // it has had no session with this core
			outdated = !s.Store.IsZero() && c.Collections.upgraded>>i&1 == 0
		}
		if outdated && (s.Phase != SessionNone || c.Members.Has(s)) || s.Next.Link != 0 && s.Next.Session.NegotiateProtocol() < wire.CollectionsProtocol {
			set |= 1 << i
		}
	}
	return set
}

// MayStoreCollections reports whether the switch is set, or may be set now.
func (c *Peers) MayStoreCollections() bool {
	return c.Collections.Enabled || c.Effects.OutdatedRouters == 0 && c.outdatedServers() == 0
}

// EnableCollections sets the switch. The caller ends the sessions of outdated servers, if there are any.
func (c *Peers) EnableCollections() {
	if c.Collections.Enabled {
		return
	}
	c.Collections.Enabled, c.Effects.CollectionsEnabled = true, true
	c.Journal.Put(rows.CollectionsKey)
	c.Event(step.Event{Kind: step.EventCollectionsEnabled})
}

// DescribeOutdated returns the details of fault.Outdated, or "" if nothing blocks the switch any more.
func (c *Peers) DescribeOutdated() string {
	var names []string
	for set := c.outdatedServers(); set != 0; set &= set - 1 {
		s := &c.Servers[bits.TrailingZeros64(set)]
		name := fmt.Sprintf("server %d", s.Number)
		if s.Phase == SessionNone {
			name += " (not connected)"
		}
		names = append(names, name)
	}
	for set := c.Effects.OutdatedRouters; set != 0; set &= set - 1 {
		names = append(names, fmt.Sprintf("router %d", bits.TrailingZeros32(set)))
	}
	if len(names) == 0 {
		return ""
	}
	return "hashes, lists, sets and sorted sets need release 0.3.0 or later on " + strings.Join(names, ", ") + "; nothing was done"
}
