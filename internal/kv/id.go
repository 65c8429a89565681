package kv

import "encoding/hex"

// ID identifies a cluster, a store or a journal. It is 128 random bits, generated once.
type ID [16]byte

// IsZero reports whether the id was never set.
func (id ID) IsZero() bool { return id == ID{} }

// String returns the ID as 32 hexadecimal digits.
func (id ID) String() string { return hex.EncodeToString(id[:]) }
