//go:build linux

package load

import (
	"bytes"
	"fmt"
)

// Work is one kind of request. All its keys must exist if it reads.
type Work struct {
	Command string // SET, GET, EVAL: see rotate; or MIX: every other command is a GET
	Value   int    // bytes
	Keys    int    // drawn from so many
	Depth   int    // commands sent at a time, as one request

	// Skew above 1 has some keys drawn far more often than others: the exponent of Zipf's law. 0 = all
	// alike.
	Skew float64

	// Only has keys drawn from these, by number. nil = from all.
	Only []int

	// Then ends each request that writes, as in "WAIT 1 0"; its answer is the number 1. Empty = nothing
	// does.
	Then string
}

const digits = 12

// Key is the name of a key.
func Key(n int) string { return fmt.Sprintf("key:%0*d", digits, n) }

// rotate is a script that moves the values of three keys round. The first is the same for all clients.
const rotate = `local v = redis.call('mget', unpack(KEYS))
redis.call('mset', KEYS[1], v[3], KEYS[2], v[1], KEYS[3], v[2])
return redis.status_reply('OK')`

// batch is the bytes of requests, which differ in the keys only, and of their answers.
type batch struct {
	request, answer []byte
	names           []int // where the digits of each key are in the request
	received        []byte
}

func newBatch(w Work) *batch {
	b := &batch{}
	value := fmt.Sprintf("$%d\r\n%s\r\n", w.Value, bytes.Repeat([]byte("x"), w.Value))
	for i := range w.Depth {
		switch {
		case w.Command == "GET", w.Command == "MIX" && i%2 == 1:
			b.request = append(b.request, "*2\r\n$3\r\nGET\r\n"...)
			b.key()
			b.answer = append(b.answer, value...)
			continue
		case w.Command == "EVAL":
			b.request = fmt.Appendf(b.request, "*6\r\n$4\r\nEVAL\r\n$%d\r\n%s\r\n$1\r\n3\r\n$16\r\nkey:000000000000\r\n", len(rotate), rotate)
			b.key()
			b.key()
		default:
			b.request = append(b.request, "*3\r\n$3\r\nSET\r\n"...)
			b.key()
			b.request = append(b.request, value...)
		}
		b.answer = append(b.answer, "+OK\r\n"...)
	}
	if w.Then != "" && w.Command != "GET" {
		b.request = append(b.request, w.Then+"\r\n"...)
		b.answer = append(b.answer, ":1\r\n"...)
	}
	b.received = make([]byte, len(b.answer)+200) // an error may be longer
	return b
}

// key adds a key, which name sets.
func (b *batch) key() {
	b.request = append(b.request, "$16\r\nkey:"...)
	b.names = append(b.names, len(b.request))
	b.request = append(b.request, "000000000000\r\n"...)
}

// name sets one of the keys.
func (b *batch) name(n, key int) {
	for at := b.names[n] + digits - 1; at >= b.names[n]; at-- {
		b.request[at] = byte('0' + key%10)
		key /= 10
	}
}

// check compares the first n bytes received with the answer from there on.
func (b *batch) check(from, n int) error {
	if got := b.received[:n]; !bytes.HasPrefix(b.answer[from:], got) {
		return fmt.Errorf("answered %.200q where %.50q was expected", got, b.answer[from:])
	}
	return nil
}
