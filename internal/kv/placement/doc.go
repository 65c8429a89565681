// Package placement owns placement: which servers hold the copies of a partition.
//
// With 3 servers and 2 copies, partition 0 is on servers 0 and 1, partition 1 on servers 1 and 2,
// partition 2 on servers 2 and 0, and so on.
package placement
