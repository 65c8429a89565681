package oracle

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
)

// HeadReply is the reply to Head. It is enough to identify the key's value.
type HeadReply struct {
	kv.Head
	Until int64  // expiry by the wall clock, in Unix milliseconds; 0: never
	Left  int64  // milliseconds until then
	Value []byte // set if written in the same round; otherwise nil, and Head comes from the replicas
}

// HeadCode is the kind of a reply to Head whose value is not identified.
const HeadCode command.Kind = 63

// Head is a simulator-only command that reads only a key's metadata, as EXISTS, TTL and STRLEN do.
var Head = &command.Command{Name: "head", Needs: command.Head, Run: func(r *command.Record, _ *command.Args, e *command.Env) command.Reply {
	if !r.Live {
		return command.Reply{Kind: command.Nil}
	}
	h, written := r.Found, []byte(nil)
	if r.Writes > 0 {
		written = r.Value
		h = kv.Head{Kind: kv.Live, Expiry: r.Expiry, Length: uint32(r.Length), Checksum: kv.Checksum(kv.Live, r.Expiry, r.Value)}
	}
	b := binary.LittleEndian.AppendUint64(h.Append(nil), uint64(e.ToWall(r.Expiry)))
	b = binary.LittleEndian.AppendUint64(b, uint64(r.Expiry-e.Now))
	return command.Reply{Kind: HeadCode, Hits: 1, Bytes: append(b, written...)}
}}

// DecodeHead decodes a reply to Head.
func DecodeHead(b []byte) HeadReply {
	h := HeadReply{Head: kv.DecodeHead(b)}
	b = b[kv.HeadSize:]
	h.Until, h.Left = int64(binary.LittleEndian.Uint64(b)), int64(binary.LittleEndian.Uint64(b[8:]))
	if len(b) > 16 {
		h.Value = b[16:]
	}
	return h
}
