package link

// Watermark is a position in an outbox's stream: the number of copied bytes and of shared buffers before
// it. The ReadIndex gate uses watermarks to release replies.
type Watermark struct{ bytes, shares uint64 }

// EnableGate makes the outbox write only up to the position passed to AllowUpTo. Call it before the first
// Append. It can't be combined with large frames.
func (o *Outbox) EnableGate() { o.mu.gated = true }

// Watermark returns the position after all appended data.
func (o *Outbox) Watermark() Watermark {
	o.mu.Lock()
	defer o.mu.Unlock()
	return Watermark{o.mu.sent.bytes + uint64(len(o.mu.fill)), o.mu.sent.shares + uint64(len(o.mu.shares))}
}

// AllowUpTo lets the next Flush write everything before m.
func (o *Outbox) AllowUpTo(m Watermark) {
	o.mu.Lock()
	if !o.mu.closed && m.bytes+m.shares > o.mu.allowed.bytes+o.mu.allowed.shares {
		o.mu.allowed = m
	}
	o.mu.Unlock()
}

// readyLocked reports whether any data may be written.
func (o *Outbox) readyLocked() bool {
	if o.mu.gated {
		return o.mu.allowed != o.mu.sent
	}
	return o.hasDataLocked()
}

// takeAllowedLocked returns the data before the allowed watermark. It copies the remainder, which is
// usually small.
func (o *Outbox) takeAllowedLocked() []byte {
	n, k := int(o.mu.allowed.bytes-o.mu.sent.bytes), int(o.mu.allowed.shares-o.mu.sent.shares)
	buf, shares := o.mu.fill, o.mu.shares
	o.mu.fill, o.mu.spare = append(o.mu.spare[:0], buf[n:]...), nil
	o.shares, o.mu.shares = shares[:k:k], nil
	for _, s := range shares[k:] {
		s.at -= n
		o.mu.shares = append(o.mu.shares, s)
	}
	o.mu.sent = o.mu.allowed
	return buf[:n]
}
