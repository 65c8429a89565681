package oracle

import (
	"encoding/binary"

	"github.com/distributedstorage/ds/internal/command"
	"github.com/distributedstorage/ds/internal/kv"
)

// Headed is what Head answers: enough to find out which value the key has.
type Headed struct {
	kv.Head
	Until int64  // when it ends by the wall clock, Unix milliseconds; 0 = never
	Left  int64  // milliseconds until then
	Value []byte // if it was written in the same round; else nil, and Head is that of the copies
}

// HeadCode is the answer of Head while nobody has found out which value it is.
const HeadCode command.Kind = 63

// Head is a command of the simulator's own, which asks for no more than EXISTS, TTL and STRLEN do.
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

// DecodeHead reads the answer.
func DecodeHead(b []byte) Headed {
	h := Headed{Head: kv.DecodeHead(b)}
	b = b[kv.HeadSize:]
	h.Until, h.Left = int64(binary.LittleEndian.Uint64(b)), int64(binary.LittleEndian.Uint64(b[8:]))
	if len(b) > 16 {
		h.Value = b[16:]
	}
	return h
}
