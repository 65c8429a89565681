package search

import (
	"errors"
	"fmt"
	"strings"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/search/engine"
	"github.com/distributedstorage/ds/internal/transport/respcodec"
)

const (
	// maxIndexes bounds the goroutines, and the prefixes that each cut names.
	maxIndexes = 10_000
	replyOK    = "+OK\r\n"
)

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
	// Without this cut, an index that was dropped just before would seem to continue, also if it has no rows.
	if _, err := r.awaitCut(); err != nil {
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
		if err := r.deleteDocuments(name, x); err != nil {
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
