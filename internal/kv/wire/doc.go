// Package wire implements the binary frame format of a link, the connection between a server and its
// router. protocol.md specifies it.
//
// Append encodes a frame, Split extracts one from a byte stream, and Decode parses it. A value larger than
// 32 KiB is sent in chunks: a Chunker produces them, and a Splitter reassembles them.
package wire
