package link

// Mark is a place between the bytes of an outbox: how many were appended before it, and how many
// shares.
type Mark struct{ bytes, shares uint64 }

// Hold has nothing leave that Allow does not name. Call it before the first Append. It is not for
// outboxes with large frames.
func (o *Outbox) Hold() { o.mu.held = true }

// Mark is behind all that was appended.
func (o *Outbox) Mark() Mark {
	o.mu.Lock()
	defer o.mu.Unlock()
	return Mark{o.mu.gone.bytes + uint64(len(o.mu.fill)), o.mu.gone.shares + uint64(len(o.mu.shares))}
}

// Allow lets everything before the mark leave with the next Flush.
func (o *Outbox) Allow(m Mark) {
	o.mu.Lock()
	if !o.mu.closed && m.bytes+m.shares > o.mu.may.bytes+o.mu.may.shares {
		o.mu.may = m
	}
	o.mu.Unlock()
}

// readyLocked reports whether something may be written.
func (o *Outbox) readyLocked() bool {
	if o.mu.held {
		return o.mu.may != o.mu.gone
	}
	return o.filledLocked()
}

// cutLocked takes what may leave. What stays is copied, which is rarely much.
func (o *Outbox) cutLocked() []byte {
	n, k := int(o.mu.may.bytes-o.mu.gone.bytes), int(o.mu.may.shares-o.mu.gone.shares)
	buf, shares := o.mu.fill, o.mu.shares
	o.mu.fill, o.mu.spare = append(o.mu.spare[:0], buf[n:]...), nil
	o.shares, o.mu.shares = shares[:k:k], nil
	for _, s := range shares[k:] {
		s.at -= n
		o.mu.shares = append(o.mu.shares, s)
	}
	o.mu.gone = o.mu.may
	return buf[:n]
}
