// Package respcodec implements the client's side of RESP: it encodes commands and decodes replies. The data
// tools use it, and so does a router for its connections to itself. Package encode writes replies.
package respcodec
