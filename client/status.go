package client

import (
	"context"
	"fmt"
)

// States of a server.
const (
	Away   = "away"
	Behind = "behind" // connected, owed something or slow
	InSync = "in-sync"
)

// Server is one server as the router sees it.
type Server struct {
	Number  int     `json:"number"`
	State   string  `json:"state"`    // Away, Behind, InSync
	Owed    int64   `json:"owed"`     // entries of the router's table
	Keys    *int64  `json:"keys"`     // live keys as of its last heartbeat; nil while it is away
	StoreID *string `json:"store-id"` // of its volume; nil if it was never seen
	Since   int64   `json:"since"`    // Unix milliseconds of the last change of state
	Slow    bool    `json:"slow"`     // it misses deadlines, and is not waited for while others will do
	Full    bool    `json:"full"`     // it has no room for new records: they are owed to it while another copy takes them
	Memory  *int64  `json:"memory"`   // per cent used of what its keys may take; nil while it is away
	Disk    *int64  `json:"disk"`     // per cent used of its disk, likewise; at 100 it is full, with a reserve

	// StopAfter is the servers that must be in sync before this one can stop and no client notices;
	// itself if some of its keys have no other copy. It is nil if the router, of release 0.1.0, does
	// not say.
	StopAfter *[]int `json:"stop-after"`

	Zone *string `json:"zone"` // what it fails together with; nil: none was named

	Spare bool `json:"spare,omitempty"` // it has no copies, and is to have none: it is new, or was taken out
}

// Copy is one copy of a key. What only an answering server knows is nil or empty without an answer.
type Copy struct {
	Server   int     `json:"server"`
	State    string  `json:"state"`
	Version  *string `json:"version"` // ms.counter.router
	Kind     *string `json:"kind"`    // live, tombstone, none
	Checksum *string `json:"checksum"`
	Owed     bool    `json:"owed"`
	Zone     *string `json:"zone"` // of the server; nil: none was named
}

// Why tells where a key is, and who is owed it.
type Why struct {
	Home     int    `json:"home"`
	Copies   []Copy `json:"copies"`
	Buffered bool   `json:"buffered"` // no server has confirmed the newest record
}

// Convergence says whether all copies of all keys are equal.
type Convergence struct {
	Converged bool  `json:"converged"`
	Owed      int64 `json:"owed"`      // entries
	Dirty     int64 `json:"dirty"`     // partitions
	Buffered  int64 `json:"buffered"`  // entries that no server has confirmed
	ProvedAt  int64 `json:"proved-at"` // Unix milliseconds; 0 = not since the router started
}

// Keys are the keys that can be seen right now.
type Keys struct {
	Keys     []string `json:"keys"`
	Complete bool     `json:"complete"` // none is hidden because its servers are away
}

// States of a router of a group. One that is behind is sent what it lacks; Away is another one.
const (
	Leads   = "leads"
	Follows = "follows"
)

// Router is one router of a group, as the one that leads sees it.
type Router struct {
	Number int    `json:"number"`
	State  string `json:"state"` // Leads, Follows, Behind, Away
	Lacks  int64  `json:"lacks"` // entries of the log
	// Syncs counts the syncs of its disk since its start. It rises at least twice a second while the disk works.
	// It is 0 or -1 if the router is away, or if it or the leader is of release 0.2.0.
	Syncs int64 `json:"syncs"`
	// Reaches has bit n set if this router has just heard from router n. It is valid if Syncs is positive.
	Reaches int `json:"reaches"`
}

// Routers is DS ROUTERS. There are none if the store has one router.
func (c *Client) Routers(ctx context.Context) ([]Router, error) {
	answer, err := c.ask(ctx, "routers")
	if err != nil {
		return nil, err
	}
	return ParseRouters(answer)
}

// Lead is DS LEAD: another router is to lead. All connections are closed once their answers are sent.
func (c *Client) Lead(ctx context.Context, router int) error {
	_, err := c.ask(ctx, "lead", router)
	return err
}

// Size is how many servers and copies the store is to have, and how far that has come.
type Size struct {
	Servers     int    `json:"servers"`     // 0 … Servers-1
	Duplication int    `json:"duplication"` // copies of each key beside the first
	Without     string `json:"without"`     // servers that are to have none, such as "2,5"
	Stopped     bool   `json:"stopped"`     // nothing more begins to move
	Left        int64  `json:"left"`        // copies of partitions that have still to move; 0 = everything is in its place
	Done        int64  `json:"done"`        // copies that have moved since it was asked for
	BytesLeft   int64  `json:"bytes-left"`  // about
	Waits       string `json:"waits"`       // why nothing moves, if something should
}

// Resize is DS RESIZE with these words: it asks for another size, or, without any, how far the last one is.
func (c *Client) Resize(ctx context.Context, words ...string) (Size, error) {
	args := []any{"resize"}
	for _, w := range words {
		args = append(args, w)
	}
	answer, err := c.ask(ctx, args...)
	if err != nil {
		return Size{}, err
	}
	return ParseSize(answer)
}

// Servers is DS SERVERS: the state of every server.
func (c *Client) Servers(ctx context.Context) ([]Server, error) {
	answer, err := c.ask(ctx, "servers")
	if err != nil {
		return nil, err
	}
	return ParseServers(answer)
}

// Why is DS WHY: the placement and copies of a key of the client's database.
func (c *Client) Why(ctx context.Context, key string) (Why, error) {
	answer, err := c.ask(ctx, "why", key)
	if err != nil {
		return Why{}, err
	}
	return ParseWhy(answer)
}

// Converged is DS CONVERGED.
func (c *Client) Converged(ctx context.Context) (Convergence, error) {
	answer, err := c.ask(ctx, "converged")
	if err != nil {
		return Convergence{}, err
	}
	return ParseConvergence(answer)
}

// VisibleKeys is DS KEYS: the keys of the client's database that can be seen right now.
func (c *Client) VisibleKeys(ctx context.Context) (Keys, error) {
	answer, err := c.ask(ctx, "keys")
	if err != nil {
		return Keys{}, err
	}
	return ParseKeys(answer)
}

func (c *Client) ask(ctx context.Context, args ...any) (any, error) {
	cmd := newQuestion(args)
	if err := c.call(ctx, cmd, false, argBytes(args)); err != nil {
		return nil, err
	}
	return cmd.Val(), nil
}

func errShape(what string, got any) error {
	return fmt.Errorf("%w: the router's answer is no %s: %v", ErrRefused, what, got)
}
