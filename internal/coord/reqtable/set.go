package reqtable

import (
	"encoding/binary"
	"math/bits"

	"github.com/distributedstorage/ds/internal/kv"
)

// PartitionSet is a bitmap of partitions.
type PartitionSet [kv.Partitions / 64]uint64

// Has reports whether the partition is in the set.
func (s *PartitionSet) Has(p kv.Partition) bool { return s[p/64]>>(p%64)&1 == 1 }

// Add puts a partition into the set.
func (s *PartitionSet) Add(p kv.Partition) { s[p/64] |= 1 << (p % 64) }

// Remove takes a partition out of the set.
func (s *PartitionSet) Remove(p kv.Partition) { s[p/64] &^= 1 << (p % 64) }

// Empty reports whether no partition is in the set.
func (s *PartitionSet) Empty() bool { return *s == PartitionSet{} }

// Len returns the number of partitions in the set.
func (s *PartitionSet) Len() (n int) {
	for _, word := range s {
		n += bits.OnesCount64(word)
	}
	return n
}

// Append appends the set's wire encoding: one bit per partition, lowest first.
func (s *PartitionSet) Append(b []byte) []byte {
	for _, word := range s {
		b = binary.LittleEndian.AppendUint64(b, word)
	}
	return b
}
