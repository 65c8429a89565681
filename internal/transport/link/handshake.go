package link

import (
	"bytes"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// Side is the role of one end of a connection in the authentication handshake.
type Side string

// The ends of a link, and of a connection between two routers of a raft group.
const (
	Router Side = "router"
	Server Side = "server"
	Called Side = "called router"
	Caller Side = "calling router"
)

// peerSide maps each side to the side at the other end.
var peerSide = map[Side]Side{Server: Router, Router: Server, Caller: Called, Called: Caller}

func (s Side) dials() bool { return s == Server || s == Caller }

var (
	// ErrSecret means that the peer does not have the same secret.
	ErrSecret = errors.New("the peer has not proved that it knows the secret")
	// errUnknownProtocol means that the peer is not a router or server of a compatible release.
	errUnknownProtocol = errors.New("the peer speaks another protocol")
)

const challengeBytes = 32

// greeting precedes the challenge. Like frames, handshake messages start with a length prefix.
var (
	greeting    = []byte("\x28\x00\x00\x00DSproof1")
	proofLength = []byte{sha256.Size, 0, 0, 0}
)

// Authenticate performs a mutual challenge-response handshake on a new connection, within timeout. It
// precedes the first frame. After an error the caller must close the connection.
//
// Each end sends a random challenge, then a proof: an HMAC over both challenges and the roles of sender and
// receiver. The secret is never transmitted, and a proof can be neither replayed on another connection nor
// reflected to its sender. An empty secret is valid.
func Authenticate(conn net.Conn, as Side, secret []byte, timeout time.Duration) error {
	if err := conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	own := make([]byte, challengeBytes)
	rand.Read(own) // never fails
	other, err := exchange(conn, greeting, own)
	if err != nil {
		return err
	}
	server, router, peer := own, other, peerSide[as]
	if !as.dials() {
		server, router = other, own
	}
	peerProof, err := exchange(conn, proofLength, proof(secret, as, peer, server, router))
	if err != nil {
		return err
	}
	if !hmac.Equal(peerProof, proof(secret, peer, as, server, router)) {
		return ErrSecret
	}
	return conn.SetDeadline(time.Time{})
}

// proof returns the HMAC that one end sends to the other.
func proof(secret []byte, from, to Side, server, router []byte) []byte {
	mac := hmac.New(sha256.New, secret)
	fmt.Fprintf(mac, "%s to %s", from, to)
	mac.Write(server)
	mac.Write(router)
	return mac.Sum(nil)
}

// exchange sends a message, and returns the body of the peer's, which must have the same header and length.
// It reads nothing beyond that message.
func exchange(conn net.Conn, head, body []byte) ([]byte, error) {
	if _, err := conn.Write(append(bytes.Clone(head), body...)); err != nil {
		return nil, err
	}
	theirs := make([]byte, len(head)+len(body))
	if _, err := io.ReadFull(conn, theirs[:len(head)]); err != nil {
		return nil, err
	}
	if !bytes.Equal(theirs[:len(head)], head) {
		return nil, errUnknownProtocol
	}
	_, err := io.ReadFull(conn, theirs[len(head):])
	return theirs[len(head):], err
}
