package search

import "errors"

// replyOutput collects a reply in full pieces. So a reply on the shelf needs almost no memory while its client reads
// it, however many hits it has.
type replyOutput struct {
	request *request
	full    stowed
	rest    []byte // follows the full pieces
}

// Write implements engine.Output. It fails with errReplyTooLarge.
func (o *replyOutput) Write(b []byte) (int, error) {
	for at := 0; at < len(b); {
		if len(o.rest) == pieceBytes {
			if err := o.stowRest(); err != nil {
				return at, err
			}
		}
		n := min(len(b)-at, pieceBytes-len(o.rest))
		o.rest = append(o.rest, b[at:at+n]...)
		at += n
	}
	return len(b), nil
}

func (o *replyOutput) stowRest() error {
	s := o.request.stow(o.rest, o.full.heapBytes)
	o.full.pieces = append(o.full.pieces, s.pieces...)
	o.full.heapBytes += s.heapBytes
	o.rest = o.rest[:0]
	if s.heapBytes > 0 { // the piece has kept the buffer
		o.rest = make([]byte, 0, pieceBytes)
	}
	if o.full.heapBytes > o.request.memory.limit {
		return errReplyTooLarge
	}
	return nil
}

// sendReply sends what the command has written to r.output, and then end. It sends nothing if it fails.
func (r *request) sendReply(end []byte) error {
	o := &r.output
	if len(o.full.pieces) == 0 && len(o.rest)+len(end) <= pieceBytes { // it does not wait for the client
		r.call.Reply(o.rest, end)
		return nil
	}
	r.limitMemory()
	if _, err := o.Write(end); err != nil {
		return err
	}
	if err := o.stowRest(); err != nil {
		return err
	}
	o.rest = nil
	if err := r.holdOnly(o.full.heapBytes); err != nil {
		return err
	}
	if r.memory.large {
		r.replies.sender.Store(r.call)
		defer r.replies.sender.Store(nil)
	}
	if r.shelved > 0 {
		r.replies.shelvedCalls.Store(r.call, nil)
		defer r.replies.shelvedCalls.Delete(r.call)
	}
	r.call.Reply(o.full.pieces...)
	return nil
}

// holdOnly sets the request's memory to that of its finished reply, and gives up its turn if it can.
func (r *request) holdOnly(bytes int64) error {
	r.memory.leaveTurn(bytes)
	err := r.memory.resize(bytes)
	if errors.Is(err, errCrowded) {
		return r.awaitTurn()
	}
	return err
}
