// Package valuecache owns copies of values in memory outside Go's heap: a read of one needs neither the system
// nor the disk.
//
// No copy is the only one, and none has to be right: whoever asks for one knows the checksum of the
// value. So a copy may go at any time, and who changes a value need not be here first.
//
// The memory is cut into blocks that are filled one after the other. When there is no free one, a block
// is filled anew, and what is worth it stays. So lengths may change as they like: there are no classes
// of sizes that could run dry.
package valuecache
