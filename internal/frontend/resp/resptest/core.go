package resptest

import (
	"cmp"
	"slices"

	"github.com/distributedstorage/ds/internal/command"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// Core answers requests from a map. It is not safe for concurrent use.
type Core struct {
	// Now is the time in Unix milliseconds.
	Now func() int64
	// MaxValue is the longest value that APPEND may make, in bytes.
	MaxValue int
	// Down has the partitions that no server can answer for.
	Down map[kv.Partition]bool
	// Lists counts the requests for listings.
	Lists int

	parts   map[place]map[string]entry
	watched map[step.ConnID]map[place]map[string]bool
	touched map[step.ConnID]bool
	body    []byte
}

type place struct {
	db kv.DB
	p  kv.Partition
}

type entry struct {
	value  []byte
	expiry int64 // Unix milliseconds, 0 = never
}

// New returns an empty core.
func New(now func() int64) *Core {
	return &Core{Now: now, MaxValue: 4 << 20, Down: map[kv.Partition]bool{}, parts: map[place]map[string]entry{},
		watched: map[step.ConnID]map[place]map[string]bool{}, touched: map[step.ConnID]bool{},
	}
}

// Answer executes a request. The body is valid until the next call.
func (c *Core) Answer(in *step.Input) (r step.Reply, body []byte) {
	c.body = c.body[:0]
	r = step.Reply{Conn: in.Conn, Tag: in.Tag}
	p := in.Partition
	if in.Op != step.OpList && in.Op != step.OpFlush {
		p = kv.HashKey(in.DB, in.Key).Partition()
	}
	if keyed(in.Op) && c.Down[p] {
		r.Code, r.Fault = step.ReplyFault, fault.NoServer
		return r, nil
	}
	pl := place{in.DB, p}
	switch in.Op {
	case step.OpList:
		c.list(pl, in, &r)
	case step.OpFlush:
		c.part(in.Conn, &step.Statement{DB: in.DB})
	case step.OpMultiKey, step.OpExec:
		c.together(in, &r)
	case step.OpSettled:
		r.Code = command.OK
	case step.OpServers, step.OpWhy, step.OpConverged, step.OpKeyspace:
		c.status(in, &r)
	default:
		c.key(pl, in, &r)
	}
	return r, c.body
}

func keyed(op step.Op) bool {
	return op == step.OpCommand || op == step.OpList
}

func (c *Core) get(pl place, key []byte) (entry, bool) {
	e, ok := c.parts[pl][string(key)]
	if ok && e.expiry != 0 && e.expiry <= c.Now() {
		delete(c.parts[pl], string(key))
		return entry{}, false
	}
	return e, ok
}

func (c *Core) put(pl place, key []byte, e entry) {
	if c.parts[pl] == nil {
		c.parts[pl] = map[string]entry{}
	}
	c.parts[pl][string(key)] = e
}

// key runs a command on its key.
func (c *Core) key(pl place, in *step.Input, r *step.Reply) {
	args := command.Args{Flags: in.Flags, N: in.N, M: in.M, Value: in.Value, Refusal: in.Refusal}
	c.watch(in.Conn, in.Cmd, &args, pl, in.Key)
	rec := c.begin(pl, in.Key)
	c.answer(r, in.Cmd.Run(rec, &args, &command.Env{Now: c.Now(), MaxValue: int64(c.MaxValue)}))
	c.end(pl, in.Key, rec)
}

func (c *Core) answer(r *step.Reply, a command.Reply) {
	r.Code, r.N, r.Text, r.Hits, r.Misses = a.Kind, a.N, a.Text, a.Hits, a.Misses
	c.body = append(c.body, a.Bytes...)
}

func (c *Core) begin(pl place, key []byte) *command.Record {
	rec := &command.Record{}
	if old, found := c.get(pl, key); found {
		rec.Begin(&kv.Head{Kind: kv.Live, Expiry: old.expiry, Length: uint32(len(old.value)), Checksum: kv.Checksum(kv.Live, old.expiry, old.value)}, old.value)
	}
	return rec
}

func (c *Core) end(pl place, key []byte, rec *command.Record) {
	if rec.Writes == 0 {
		return
	}
	for conn, keys := range c.watched {
		if keys[pl][string(key)] && (rec.Live || rec.Found.Exists()) {
			c.touched[conn] = true
		}
	}
	if rec.Live {
		c.put(pl, key, entry{slices.Clone(rec.Value), rec.Expiry})
	} else {
		delete(c.parts[pl], string(key))
	}
}

func (c *Core) watch(conn step.ConnID, do *command.Command, a *command.Args, pl place, key []byte) {
	if do != command.Watch {
		return
	}
	if a.N == 1 {
		delete(c.watched, conn)
		delete(c.touched, conn)
	}
	if c.watched[conn] == nil {
		c.watched[conn] = map[place]map[string]bool{}
	}
	if c.watched[conn][pl] == nil {
		c.watched[conn][pl] = map[string]bool{}
	}
	c.watched[conn][pl][string(key)] = true
}

// together runs the parts one after the other. No other request runs in between.
func (c *Core) together(in *step.Input, r *step.Reply) {
	for _, p := range in.Statements {
		for i, key := range p.Keys {
			if c.Down[kv.HashKey(p.DBs[i], key).Partition()] {
				r.Code, r.Fault = step.ReplyFault, fault.NoServer
				return
			}
		}
	}
	if in.Op == step.OpExec {
		touched := in.Found && c.touched[in.Conn]
		delete(c.watched, in.Conn)
		delete(c.touched, in.Conn)
		if touched {
			r.Code = command.Nil
			return
		}
	}
	var all command.Folded
	for i := range in.Statements {
		one := c.part(in.Conn, &in.Statements[i])
		if in.Op == step.OpMultiKey {
			c.answer(r, one)
			return
		}
		all.Add(command.List, &one)
	}
	all.Kind = command.Array
	c.answer(r, all.Reply)
}

func (c *Core) part(conn step.ConnID, p *step.Statement) command.Reply {
	if p.Script != nil {
		answer, refusal := p.Script.Run(scripted{c, conn})
		if refusal != "" {
			answer = command.Reply{Kind: command.Error, Text: refusal}
		}
		return answer
	}
	if p.Cmd == nil {
		for pl := range c.parts {
			if pl.db == p.DB || p.DB == step.AllDatabases {
				for key := range c.parts[pl] {
					for conn, keys := range c.watched {
						c.touched[conn] = c.touched[conn] || keys[pl][key]
					}
				}
				delete(c.parts, pl)
			}
		}
		return command.Reply{}
	}
	e := &command.Env{Now: c.Now(), MaxValue: int64(c.MaxValue)}
	records, by := make([]*command.Record, len(p.Keys)), map[string]*command.Record{}
	for i, key := range p.Keys {
		pl := place{p.DBs[i], kv.HashKey(p.DBs[i], key).Partition()}
		c.watch(conn, p.Cmd, &p.Args[i], pl, key)
		name := string(rune(p.DBs[i])) + string(key)
		if by[name] == nil {
			by[name] = c.begin(pl, key)
		}
		records[i] = by[name]
	}
	answer := p.Cmd.Do(records, p.Args, e, nil)
	for i, key := range p.Keys {
		c.end(place{p.DBs[i], kv.HashKey(p.DBs[i], key).Partition()}, key, records[i])
	}
	return answer
}

// scripted is the core as a script sees it. It implements command.Store.
type scripted struct {
	c    *Core
	conn step.ConnID
}

const databases = 16

func (s scripted) Do(do *command.Command, argv [][]byte, db kv.DB) (answer command.Reply, size int) {
	var a command.Args
	text := do.Read(argv, &a, databases)
	if text == "" {
		var p step.Statement
		if p, text = step.NewStatement(do, argv, &a, db); text == "" {
			return s.c.part(s.conn, &p), 0
		}
	}
	return command.Reply{Kind: command.Error, Text: text}, 0
}

func (s scripted) Empty(db kv.DB) { s.c.part(s.conn, &step.Statement{DB: db}) }

func (s scripted) Databases() int { return databases }

func (s scripted) Wall() int64 { return s.c.Now() }

func (c *Core) list(pl place, in *step.Input, r *step.Reply) {
	c.Lists++
	type found struct {
		h kv.Hash
		k string
	}
	var keys []found
	for k := range c.parts[pl] {
		if _, ok := c.get(pl, []byte(k)); !ok {
			continue
		}
		if h := kv.HashKey(pl.db, []byte(k)); h >= in.Hash {
			keys = append(keys, found{h, k})
		}
	}
	slices.SortFunc(keys, func(a, b found) int {
		return cmp.Or(cmp.Compare(a.h, b.h), cmp.Compare(a.k, b.k))
	})
	r.Code = step.ReplyList
	for i, f := range keys {
		if i >= int(in.N) && f.h != keys[i-1].h {
			r.N = int64(f.h)
			return
		}
		c.body = wire.AppendEntry(c.body, &wire.Entry{DB: pl.db, Head: kv.Head{Kind: kv.Live}, Key: []byte(f.k)})
	}
}
