//go:build linux

package apps

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"sync"

	"github.com/distributedstorage/ds/internal/test/bench/load"
)

// Neighbour is a heavy workload, beside which the light client is measured.
type Neighbour struct {
	Name string
	Fill *load.App // writes its data, if it needs any; neighbours may share it

	heavy         heavyClients // their operations are the neighbour's rate
	background    heavyClients
	extraRequests []lightRequest // of the light client, on the neighbour's keys
	sweepsSizes   bool           // the light client sends listSweepRequests instead of its usual ones
}

// heavyClients is a group of connections, each of which repeats a request without a pause.
type heavyClients struct {
	count int
	slow  bool // each has a slow link
	// add queues the request of the client with this number, and returns its number of operations.
	add func(c *load.Client, client int) int
}

const (
	pageClients = 3
	pageBytes   = 30_000
	fileReaders = 8
	slowWriters = 20
	sharedKeys  = 100
)

// fileValue returns a value of 4 MiB.
var fileValue = sync.OnceValue(func() string { return strings.Repeat(Text(128<<10), 32) })

func formatName(prefix string, n int) string { return prefix + strconv.Itoa(n) }

// ListNeighbours returns all neighbours. Their data is proportional to keys, and the figures in the comments are
// for 100,000.
func ListNeighbours(keys int) []Neighbour {
	depth := max(1, keys/100)
	fillPages := new(fillStrings("page:", pageClients*depth, func() string { return Text(pageBytes) }))
	fillFiles := new(fillStrings("file:", fileReaders, fileValue))
	fillUploads := new(fillStrings("upload:", slowWriters, fileValue)) // so that no turn grows the data
	fillHash := new(fillKeys(50, func(c *load.Client, n string) { c.Add("HSET", "hash", "field:"+n, Text(200)) }))
	fillFilesAndShared := new(load.App(func(l *load.Loop) {
		(*fillFiles)(l)
		fillStrings("shared:", sharedKeys, func() string { return Text(pageBytes) })(l)
	}))
	downloads := heavyClients{count: fileReaders, slow: true, add: addFileReads}
	uploads := heavyClients{count: slowWriters, slow: true, add: addFileWrite}
	slowDownloads := Neighbour{Name: "slow-downloads", Fill: fillFiles, heavy: downloads}
	slowUploads := Neighbour{Name: "slow-uploads", Fill: fillUploads, heavy: uploads}
	return []Neighbour{
		{Name: "none"},
		{Name: "expire", Fill: fillPages, heavy: changePages(depth, "EXPIRE", "36000")},
		{Name: "append", Fill: fillPages, heavy: changePages(depth, "APPEND", "0123456789")},
		{Name: "mset", heavy: heavyClients{count: 4, add: addBulkMSets}},
		{Name: "set", heavy: heavyClients{count: 4, add: addBulkSets}},
		{Name: "hget", Fill: fillHash, heavy: heavyClients{count: 8, add: addFieldReads}},
		slowDownloads,
		slowUploads,
		{Name: "fast-downloads", Fill: fillFiles, heavy: heavyClients{count: fileReaders, add: addFileReads}},
		{Name: "fast-uploads", Fill: fillUploads, heavy: heavyClients{count: 8, add: addFileWrite}},
		{
			Name: "multi", Fill: fillFilesAndShared, heavy: heavyClients{count: 2, add: addLargeMulti},
			background: downloads, extraRequests: sharedKeyRequests,
		},
		slowDownloads.withSizeSweep(),
		slowUploads.withSizeSweep(),
	}
}

// fillStrings writes the keys with a prefix and the numbers below count.
func fillStrings(prefix string, count int, value func() string) load.App {
	return func(l *load.Loop) {
		const clients = 8
		next := 0
		l.Spawn(clients, func(c *load.Client) {
			for next < count {
				c.Add("SET", formatName(prefix, next), value())
				next++
				c.Write()
			}
		})
	}
}

// changePages returns clients that each pipeline a command on 1,000 values of their own.
func changePages(depth int, command, argument string) heavyClients {
	return heavyClients{count: pageClients, add: func(c *load.Client, client int) int {
		for i := range depth {
			c.Add(command, formatName("page:", client*depth+i), argument)
		}
		return depth
	}}
}

// drawBulkKey returns one of 25,000 keys that only this client writes.
func drawBulkKey(c *load.Client, client int) string {
	own := max(1, c.Keys/4)
	return formatName("bulk:", client*own+rand.IntN(own))
}

// addBulkMSets queues 20 MSETs of 500 keys. Each key is an operation.
func addBulkMSets(c *load.Client, client int) int {
	const commands = 20
	keys := max(1, c.Keys/200)
	words := make([]string, 0, 1+2*keys)
	for range commands {
		words = append(words[:0], "MSET")
		for range keys {
			words = append(words, drawBulkKey(c, client), Text(c.Value))
		}
		c.Add(words...)
	}
	return commands * keys
}

// addBulkSets queues 10,000 SETs.
func addBulkSets(c *load.Client, client int) int {
	depth := max(1, c.Keys/10)
	for range depth {
		c.Add("SET", drawBulkKey(c, client), Text(c.Value))
	}
	return depth
}

func addFieldReads(c *load.Client, _ int) int {
	const depth = 250
	for range depth {
		c.Add("HGET", "hash", drawName(c, "field:"))
	}
	return depth
}

// addFileReads queues two GETs, because the target's socket buffer can take most of one reply.
func addFileReads(c *load.Client, client int) int {
	key := formatName("file:", client%fileReaders)
	c.Add("GET", key).Add("GET", key)
	return 2
}

func addFileWrite(c *load.Client, client int) int {
	c.Add("SET", formatName("upload:", client), fileValue())
	return 1
}

// addLargeMulti queues a transaction that needs much memory, and keys that the light client uses.
func addLargeMulti(c *load.Client, client int) int {
	c.Add("MULTI")
	for i := range sharedKeys {
		c.Add("EXPIRE", formatName("shared:", i), "36000")
	}
	addFileWrite(c, client)
	c.Add("EXEC")
	return 1
}
