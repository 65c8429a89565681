//go:build linux

package apps

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/distributedstorage/ds/internal/test/bench/load"
)

// StringSessions returns sessions in the shape of connect-redis and PHP. A request reads one, and renews its expiry.
func StringSessions(bytes int) (fill, use load.App) {
	const seconds = "86400"
	prefix := fmt.Sprintf("session%d:", bytes)
	fill = fillKeys(8, func(c *load.Client, n string) { c.Add("SET", prefix+n, Text(bytes), "EX", seconds) })
	return fill, Repeat(func(c *load.Client) {
		key := drawName(c, prefix)
		if len(c.Add("GET", key).Read()[0][0]) != bytes {
			c.Fail(errIncompleteSession)
		}
		c.Add("EXPIRE", key, seconds).Write()
	})
}

var errIncompleteSession = errors.New("a session is incomplete")

// SpringSessions returns hashes in the shape of Spring Session. A request reads one, sets its time of access, and
// renews its expiry.
func SpringSessions(bytes int) (fill, use load.App) {
	const (
		prefix, attributes    = "spring:", 4
		javaLongBytes, lifeMS = 82, 1_800_000
	)
	times := []string{"creationTime", "lastAccessedTime", "maxInactiveInterval"}
	fill = fillKeys(8, func(c *load.Client, n string) {
		words := appendFields([]string{"HSET", prefix + n}, attributes, bytes)
		for _, name := range times {
			words = append(words, name, Text(javaLongBytes))
		}
		c.Add(words...)
	})
	return fill, Repeat(func(c *load.Client) {
		key := drawName(c, prefix)
		if len(c.Add("HGETALL", key).Read()[0]) != 2*(attributes+len(times)) {
			c.Fail(errIncompleteSession)
		}
		c.Add("EXISTS", key).Read()
		c.Add("HMSET", key, "lastAccessedTime", Text(javaLongBytes)).Write()
		c.Add("PEXPIREAT", key, formatTime(lifeMS)).Write()
	})
}

// CountingHashes returns hashes of 30 fields, and an operation that increments a further field of one.
func CountingHashes(bytes int) (fill, use load.App) {
	const prefix, fields = "profile:", 30
	fill = fillKeys(8, func(c *load.Client, n string) {
		c.Add(appendFields([]string{"HSET", prefix + n, "visits", "0"}, fields, bytes)...)
	})
	return fill, Pipeline(1, func(c *load.Client) { c.Add("HINCRBY", drawName(c, prefix), "visits", "1") })
}

// appendFields appends count fields, whose names and values have about so many bytes in all.
func appendFields(words []string, count, bytes int) []string {
	for i := range count {
		name := "field:" + strconv.Itoa(i)
		words = append(words, name, Text(bytes/count-len(name)))
	}
	return words
}
