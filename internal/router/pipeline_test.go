package router

import (
	"testing"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/coord/step"
)

func TestRepliesWaitOnlyForTheirOwnPipeline(t *testing.T) {
	var p pipeline
	for tag := range uint64(4) {
		p.add(7, 10+tag)
	}
	for _, c := range []struct {
		what  string
		turn  uint64
		reply step.Reply
		waits bool
	}{
		{"to an earlier request", 7, step.Reply{Tag: 9, Code: command.Bulk}, false},
		{"in a later step", 8, step.Reply{Tag: 10, Code: command.Bulk}, false},
		{"at once", 7, step.Reply{Tag: 10, Code: command.Bulk}, true},
		{"that is an error", 7, step.Reply{Tag: 11, Code: step.ReplyFault}, false},
		{"with a large value", 7, step.Reply{Tag: 12, Code: command.Bulk, Value: []byte("large")}, false},
		{"that is the last", 7, step.Reply{Tag: 13, Code: command.Bulk}, false},
	} {
		if p.deferFlush(c.turn, &c.reply) != c.waits {
			t.Errorf("a reply %s: want deferred = %t", c.what, c.waits)
		}
	}
}
