// Package wire owns the frames of a link, the connection of a server to its router, to the byte.
//
// docs/protocol.md describes them. Append encodes a frame. Split cuts it off a stream, and Decode
// reads it. A value above 32 KiB travels in chunks: a Cutter makes them on one side, and a Splitter
// puts them together on the other.
package wire
