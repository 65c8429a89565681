package search

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/datatools/search/engine"
	"github.com/distributedstorage/ds/internal/kv"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

const (
	// maxIndexes bounds the goroutines, and the prefixes that each cut names.
	maxIndexes = 10_000
	// deleteKeys is the number of keys in one transaction of FT.DROPINDEX DD.
	deleteKeys = 128
	replyOK    = "+OK\r\n"
)

// deleteScript deletes those of its keys that have the type in ARGV[1], because a listed key may have become
// something else meanwhile. It passes on the store's errors unchanged.
const deleteScript = `for _, key in ipairs(KEYS) do
	local reply = redis.pcall('TYPE', key)
	if reply.ok == ARGV[1] then reply = redis.pcall('DEL', key) end
	if type(reply) == 'table' and reply.err then return reply end
end
return 0`

var errIndexExists = errors.New("Index already exists") //lint:ignore ST1005 clients match this text

// createIndex answers FT.CREATE. Every later command sees the index, because it takes a new cut.
func (r *request) createIndex(name string, args []string) ([]byte, error) {
	definition, err := engine.ParseDefinition(args)
	if err != nil {
		return nil, err
	}
	if err := r.authorize(definition.Prefixes()); err != nil {
		return nil, err
	}
	r.mu.Lock()
	tooMany := len(r.mu.indexes) >= maxIndexes && r.mu.indexes[name] == nil
	r.mu.Unlock()
	if tooMany {
		return nil, fmt.Errorf("ERR a store can have at most %d indexes", maxIndexes)
	}
	added, err := r.write("HSETNX", command.IndexesKey, name, encodeDefinition(args))
	if refusal, _ := errors.AsType[respcodec.Refusal](err); refusal.Code() == "WRONGTYPE" {
		return nil, fmt.Errorf("ERR the key %s is needed for the definitions of indexes, but holds other data: send DS ANYSIZE, and rename it", command.IndexesKey)
	}
	if err != nil {
		return nil, err
	}
	if added == 0 {
		return nil, errIndexExists
	}
	return []byte(replyOK), nil
}

// dropIndex answers FT.DROPINDEX. It deletes the documents first, so that the client can repeat it after a failure.
func (r *request) dropIndex(name string, args []string) ([]byte, error) {
	withDocuments := len(args) == 1 && strings.EqualFold(args[0], "DD")
	plain := len(args) == 0 || len(args) == 1 && args[0] == "" // older releases of redis-py send an empty argument
	if !withDocuments && !plain {
		return nil, errors.New("ERR FT.DROPINDEX accepts only the option DD")
	}
	x, _, err := r.findIndex(name, errUnknownIndex)
	if err != nil {
		return nil, err
	}
	if withDocuments {
		if err := r.deleteDocuments(x); err != nil {
			return nil, err
		}
	}
	removed, err := r.write("HDEL", command.IndexesKey, name)
	if err != nil {
		return nil, err
	}
	if removed == 0 {
		return nil, errUnknownIndex
	}
	return []byte(replyOK), nil
}

// deleteDocuments works from a listing, because the index may be incomplete or have no rows.
func (r *request) deleteDocuments(x *index) error {
	if x.invalid != nil {
		return x.invalid
	}
	l := newListing(r.call.Context, r.store, x.definition)
	defer l.close()
	deleted := false
	for {
		entries, err := l.next()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			err = r.pauseAfter(err)
		default:
			deleted, err = r.deleteListed(x.definition, entries, deleted)
		}
		if err != nil && deleted {
			return describePartialDeletion(err)
		}
		if err != nil {
			return err
		}
	}
}

// deleteListed deletes the documents among the entries. It returns whether this call or an earlier one has deleted any.
func (r *request) deleteListed(d *engine.Definition, entries []entry, deleted bool) (bool, error) {
	typeName := "hash"
	if d.Accepts(kv.Head{Kind: kv.Live, Type: kv.TypeJSON}) {
		typeName = "ReJSON-RL"
	}
	for keys := range slices.Chunk(listKeys(entries), deleteKeys) {
		words := slices.Concat([]string{"EVAL", deleteScript, strconv.Itoa(len(keys))}, keys, []string{typeName})
		if _, err := r.write(words...); err != nil {
			return deleted, err
		}
		deleted = true
	}
	return deleted, nil
}

// describePartialDeletion keeps the code of an error, but not its claim that nothing was done.
func describePartialDeletion(cause error) error {
	code := respcodec.Refusal(cause.Error()).Code()
	return fmt.Errorf("%s the index still exists, but some of its documents are deleted; repeat the command. The next step failed with: %w", code, cause)
}

// write runs a command once. It waits for the store only as long as the command is not sent.
func (r *request) write(words ...string) (int64, error) {
	for {
		n, err := r.store.write(r.call.Context, words...)
		refusal, refused := errors.AsType[respcodec.Refusal](err)
		switch {
		case err == nil:
			return n, nil
		case errors.Is(err, errNotSent):
			if err := r.pauseAfter(err); err != nil {
				return 0, err
			}
		case refused:
			return 0, refusal
		default:
			return 0, fmt.Errorf("UNKNOWN the write may have happened: %w", err)
		}
	}
}
