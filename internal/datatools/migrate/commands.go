package migrate

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"
)

// A batch is limited in keys and in bytes. A single larger value forms a batch of its own.
const (
	batchKeys  = 1000
	batchBytes = 4 << 20
)

// batchLength returns how many of n items form the next batch: at least one.
func batchLength(n int, sizeOf func(i int) int64) int {
	bytes := int64(0)
	for i := range n {
		if bytes += sizeOf(i); i > 0 && bytes > batchBytes {
			return i
		}
	}
	return n
}

// addScan appends a SCAN. The empty cursor starts one.
func addScan(p *pipeline, cursor string) {
	p.add("SCAN", cmp.Or(cursor, "0"), "COUNT", strconv.Itoa(batchKeys))
}

// parseScan returns the next cursor and the keys of a page, without duplicates.
func (c *conn) parseScan(r reply) (cursor string, keys []string, err error) {
	if len(r.items) != 2 || r.items[0].text == "" {
		return "", nil, c.refusalError("SCAN", r)
	}
	for _, key := range r.items[1].items {
		keys = append(keys, key.text)
	}
	slices.Sort(keys)
	return r.items[0].text, slices.Compact(keys), nil
}

// readInfo returns the fields of those sections of INFO that the server permits.
func (c *conn) readInfo(sections ...string) (map[string]string, error) {
	var p pipeline
	for _, section := range sections { // Redis 6 takes one section at a time
		p.add("INFO", section)
	}
	replies, err := c.do(&p)
	fields := map[string]string{}
	for _, r := range replies {
		r.infoFields(fields)
	}
	return fields, err
}

// measureClock returns how far the server's clock is ahead of the local one, and the round trip that bounds
// the error. Both are 0 if the server forbids TIME.
func (c *conn) measureClock() (offset, uncertainty time.Duration, err error) {
	for range 3 {
		sent := time.Now()
		replies, err := c.do(new(pipeline).add("TIME"))
		if err != nil || len(replies[0].items) != 2 {
			return 0, 0, err
		}
		if took := max(time.Since(sent), 1); uncertainty == 0 || took < uncertainty {
			at := time.Unix(toInt(replies[0].items[0].text), 1000*toInt(replies[0].items[1].text))
			offset, uncertainty = at.Sub(sent.Add(took/2)), took
		}
	}
	return offset, uncertainty, nil
}

// maxDatabases ends the probing of a proxy that accepts every SELECT.
const maxDatabases = 1 << 16

// countDatabases probes with SELECT, because CONFIG is often forbidden. It also returns the first refusal.
func (c *conn) countDatabases() (int, reply, error) {
	for n, step := 1, 32; n < maxDatabases; n, step = n+step, min(2*step, batchKeys) {
		var p pipeline
		for i := range step {
			p.add("SELECT", strconv.Itoa(n+i))
		}
		replies, err := c.do(&p)
		if err != nil {
			return 0, reply{}, err
		}
		if i := slices.IndexFunc(replies, reply.isError); i >= 0 {
			return n + i, replies[i], nil
		}
	}
	return 0, reply{}, fmt.Errorf("%s accepts SELECT for any database, so its databases cannot be listed", c.name)
}
