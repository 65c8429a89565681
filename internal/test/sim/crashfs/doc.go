// Package crashfs simulates power loss on an in-memory file system: unsynced data is dropped, torn, or
// partly written.
package crashfs
