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

// Side is an end of a link.
type Side string

// The ends: of a link, and of a connection between two routers of a group.
const (
	Router Side = "router"
	Server Side = "server"
	Called Side = "called router"
	Caller Side = "calling router"
)

// others is who is at the other end. Those who dial come first.
var others = map[Side]Side{Server: Router, Router: Server, Caller: Called, Called: Caller}

func (s Side) dials() bool { return s == Server || s == Caller }

var (
	// ErrSecret means that the other end does not know the secret, or knows another one.
	ErrSecret = errors.New("the other end has not proved that it knows the secret")
	// errForeign means that the other end is no router or server, at least none of this release.
	errForeign = errors.New("the other end speaks another protocol")
)

const challengeBytes = 32

// greeting comes before the challenge. Each message begins with the length of what follows, as
// frames do.
var (
	greeting    = []byte("\x28\x00\x00\x00DSproof1")
	proofLength = []byte{sha256.Size, 0, 0, 0}
)

// Authenticate shows the other end of a new connection that this one knows the secret, and demands the
// same of it. It comes before the first frame, and takes no longer than patience. After an error
// the connection must be closed.
//
// Each end sends a random challenge, then a proof: an HMAC over both challenges and over who shows
// it to whom. So the secret never leaves. A proof is worth nothing on another connection, or for
// the other end. The empty secret is one too.
func Authenticate(conn net.Conn, as Side, secret []byte, patience time.Duration) error {
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		return err
	}
	own := make([]byte, challengeBytes)
	rand.Read(own) // never fails
	other, err := exchange(conn, greeting, own)
	if err != nil {
		return err
	}
	server, router, peer := own, other, others[as]
	if !as.dials() {
		server, router = other, own
	}
	shown, err := exchange(conn, proofLength, proof(secret, as, peer, server, router))
	if err != nil {
		return err
	}
	if !hmac.Equal(shown, proof(secret, peer, as, server, router)) {
		return ErrSecret
	}
	return conn.SetDeadline(time.Time{})
}

// proof is what one end shows the other.
func proof(secret []byte, from, to Side, server, router []byte) []byte {
	mac := hmac.New(sha256.New, secret)
	fmt.Fprintf(mac, "%s to %s", from, to)
	mac.Write(server)
	mac.Write(router)
	return mac.Sum(nil)
}

// exchange sends a message and reads the other end's, which has the same head and length. It reads
// nothing beyond it.
func exchange(conn net.Conn, head, body []byte) ([]byte, error) {
	if _, err := conn.Write(append(bytes.Clone(head), body...)); err != nil {
		return nil, err
	}
	theirs := make([]byte, len(head)+len(body))
	if _, err := io.ReadFull(conn, theirs[:len(head)]); err != nil {
		return nil, err
	}
	if !bytes.Equal(theirs[:len(head)], head) {
		return nil, errForeign
	}
	_, err := io.ReadFull(conn, theirs[len(head):])
	return theirs[len(head):], err
}
