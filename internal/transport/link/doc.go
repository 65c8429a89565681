// Package link owns the socket of a link: whole frames in, ordered bytes out.
//
// A link connects a server with its router. Clients' connections write through the same Outbox.
package link
