package respclient

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

// Info has the fields of INFO.
type Info map[string]string

// ParseInfo returns the fields of replies to INFO. A refused INFO has none.
func ParseInfo(replies ...respcodec.Reply) Info {
	info := Info{}
	for _, r := range replies {
		for line := range strings.Lines(r.Text) {
			if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok && !r.IsError() {
				info[name] = value
			}
		}
	}
	return info
}

// ReadInfo returns those sections of INFO that the server permits.
func (c *Conn) ReadInfo(sections ...string) (Info, error) {
	var p Pipeline
	for _, section := range sections { // Redis 6 takes one section at a time
		p.Add("INFO", section)
	}
	replies, err := c.Do(&p)
	return ParseInfo(replies...), err
}

// Int returns a field's number, or 0.
func (i Info) Int(field string) int64 { return ToInt(i[field]) }

// Stat returns n from a field such as "name=n,usec=7", or 0.
func (i Info) Stat(field, name string) int64 {
	_, rest, _ := strings.Cut(","+i[field], ","+name+"=")
	value, _, _ := strings.Cut(rest, ",")
	return ToInt(value)
}

// CountKeys returns the number of keys in INFO keyspace, and the highest database that has any.
func (i Info) CountKeys() (keys int64, lastDB int) {
	for field := range i {
		if db, ok := strings.CutPrefix(field, "db"); ok && i.Stat(field, "keys") > 0 {
			keys, lastDB = keys+i.Stat(field, "keys"), max(lastDB, int(ToInt(db)))
		}
	}
	return keys, lastDB
}

// ParseTime returns the time in a reply to TIME, or false for a refusal.
func ParseTime(r respcodec.Reply) (time.Time, bool) {
	if len(r.Items) != 2 {
		return time.Time{}, false
	}
	return time.Unix(ToInt(r.Items[0].Text), 1000*ToInt(r.Items[1].Text)), true
}

// MeasureClock returns how far the server's clock is ahead of the local one, and the round trip that bounds
// the error. Both are 0 if the server forbids TIME.
func (c *Conn) MeasureClock() (offset, uncertainty time.Duration, err error) {
	for range 3 {
		sent := time.Now()
		reply, err := c.Ask("TIME")
		at, ok := ParseTime(reply)
		if !ok {
			return 0, 0, err
		}
		if took := max(time.Since(sent), 1); uncertainty == 0 || took < uncertainty {
			offset, uncertainty = at.Sub(sent.Add(took/2)), took
		}
	}
	return offset, uncertainty, nil
}

// maxDatabases ends the probing of a proxy that accepts every SELECT.
const maxDatabases = 1 << 16

// CountDatabases probes with SELECT, because CONFIG is often forbidden. It also returns the first refusal.
func (c *Conn) CountDatabases() (int, respcodec.Reply, error) {
	for n, step := 1, 32; n < maxDatabases; n, step = n+step, min(2*step, 1000) {
		var p Pipeline
		for i := range step {
			p.Select(n + i)
		}
		replies, err := c.Do(&p)
		if err != nil {
			return 0, respcodec.Reply{}, err
		} else if i := slices.IndexFunc(replies, respcodec.Reply.IsError); i >= 0 {
			return n + i, replies[i], nil
		}
	}
	return 0, respcodec.Reply{}, fmt.Errorf("%s accepts SELECT for any database, so its databases cannot be listed", c.Name)
}

// ParseScan returns the next cursor and the keys of a reply to SCAN, without duplicates.
func (c *Conn) ParseScan(r respcodec.Reply) (cursor string, keys []string, err error) {
	if len(r.Items) != 2 || r.Items[0].Text == "" {
		return "", nil, c.RefusalError("SCAN", r)
	}
	for _, key := range r.Items[1].Items {
		keys = append(keys, key.Text)
	}
	slices.Sort(keys)
	return r.Items[0].Text, slices.Compact(keys), nil
}

// FindAnyKey returns a key of the first database that has one. db is -1 if all are empty.
func (c *Conn) FindAnyKey(databases int) (db int, key string, err error) {
	for db := range databases {
		key, found, err := c.findKey(db)
		if err != nil {
			return -1, "", fmt.Errorf("looking for keys in %s: %w", c.Name, err)
		}
		if found {
			return db, key, nil
		}
	}
	return -1, "", nil
}

// DiscoverDatabases marks the databases that have one of the keys as used, since an invalidation message
// names no database. It also marks one that refuses EXISTS: reading the keys there shows the cause.
func (c *Conn) DiscoverDatabases(used []bool, keys []string) error {
	for db := 0; db < len(used); {
		var p Pipeline
		var asked []int
		for ; db < len(used) && len(asked) < 16; db++ {
			if !used[db] {
				p.Select(db).AddForKeys("EXISTS", keys)
				asked = append(asked, db)
			}
		}
		replies, err := c.Do(&p)
		if err != nil {
			return err
		}
		for i, db := range asked {
			used[db] = replies[2*i+1].N > 0 || slices.ContainsFunc(replies[2*i:2*i+2], respcodec.Reply.IsError)
		}
	}
	return nil
}

// MeasureKeys returns the bytes that a store holds under some keys, as maxmemory counts them.
func (c *Conn) MeasureKeys(db int, keys []string) (bytes int64, err error) {
	if len(keys) == 0 {
		return 0, nil
	}
	p := new(Pipeline).Select(db)
	for _, key := range keys {
		p.Add("STRLEN", key).Add("MEMORY", "USAGE", key)
	}
	replies, err := c.Do(p)
	for i, r := range replies {
		if r.HasCode("WRONGTYPE") { // STRLEN of a collection
			bytes += replies[i+1].N
		} else if r.IsError() {
			return 0, c.RefusalError("to measure keys", r)
		} else if i%2 == 1 && r.N > 0 {
			bytes += int64(len(keys[i/2])) + r.N
		}
	}
	return bytes, err
}

// ToInt parses a decimal number. Anything else is 0.
func ToInt(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

// Reveal sends DS ANYSIZE, which overrides --json-commands=false for this connection. It reports whether
// the store then knows the probe's command.
func (c *Conn) Reveal(probe []string) (offered bool, err error) {
	replies, err := c.Do(new(Pipeline).Add("DS", "ANYSIZE").Add(probe...))
	return err == nil && !replies[1].IsUnknownCommand(), err
}
