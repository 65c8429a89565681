// Package link implements the connection between a server and its router: the authentication handshake,
// optional TLS, a frame Reader, and an Outbox for ordered, non-blocking writes.
//
// Connections between routers use the same handshake, and client connections write through the same Outbox.
package link
