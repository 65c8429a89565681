package client

import (
	"errors"
	"fmt"
	"strings"

	"github.com/redis/go-redis/v9"
)

// Err is the base error: errors.Is(err, Err) is true for every error that this package returns.
var Err = errors.New("distributed storage")

// Errors returned by a [Client]. Test for them with [errors.Is], because most are wrapped with details.
var (
	// ErrNoKey means that the key does not exist.
	ErrNoKey = fmt.Errorf("%w: no such key", Err)
	// ErrNoServer means that no up-to-date replica of the key is reachable. Nothing was written.
	ErrNoServer = fmt.Errorf("%w: no up-to-date replica is reachable", Err)
	// ErrNotArrived means that the reply buffer has no reply to collect: it is still pending, was already
	// collected, or was never requested with SendGet or SendGetKeys. To read a key in one call, use Fetch.
	ErrNotArrived = fmt.Errorf("%w: no reply to collect: Get only returns the reply to an earlier SendGet; use Fetch to read a key, or List to list keys", Err)
	// ErrNoRouter means that the client is not connected to a router. Nothing was written.
	ErrNoRouter = fmt.Errorf("%w: no router connection", Err)
	// ErrBusy means that the router has reached a limit. The command had no effect and can be retried.
	ErrBusy = fmt.Errorf("%w: router is busy", Err)
	// ErrNoRoom means that the store, or every replica of the key, is out of memory or disk space. The
	// command had no effect.
	ErrNoRoom = fmt.Errorf("%w: out of memory or disk", Err)
	// ErrUnknown means that a write may or may not have been applied.
	ErrUnknown = fmt.Errorf("%w: outcome unknown", Err)
	// ErrRotten means that the value is corrupt on every reachable replica.
	ErrRotten = fmt.Errorf("%w: value is corrupt", Err)
	// ErrNotServing means that the router is fenced or not yet allowed to serve. The command had no effect.
	ErrNotServing = fmt.Errorf("%w: router is not serving", Err)
	// ErrLoading means that the router is waiting for a server that holds the key, usually because the
	// router has just started. The message gives the reason. The command had no effect and can be retried.
	ErrLoading = fmt.Errorf("%w: waiting for servers", Err)
	// ErrAuth means that the password is missing or wrong.
	ErrAuth = fmt.Errorf("%w: not authenticated", Err)
	// ErrRefused means that the router rejected the command. The message includes the router's reply. The
	// command had no effect.
	ErrRefused = fmt.Errorf("%w: refused", Err)
	// ErrFull means that a client-side limit was reached: QueueBytes or StoreBytes. If a Send method
	// returns it, nothing was sent.
	ErrFull = fmt.Errorf("%w: client buffer is full: collect pending replies, or raise QueueBytes or StoreBytes", Err)
	// ErrOff means that the client has not been started or has been shut down. Nothing was sent.
	ErrOff = fmt.Errorf("%w: client is not started or already closed", Err)
	// ErrCanceled means that the context was done before the reply arrived. The error also wraps the
	// context's error. If the command was a write that had already been sent, it matches ErrUnknown too.
	ErrCanceled = fmt.Errorf("%w: canceled while waiting", Err)
)

// errorsByPrefix maps the first word of an error reply to its error. Any other prefix is ErrRefused.
var errorsByPrefix = map[string]error{
	"NOSERVER":   ErrNoServer,
	"BUSY":       ErrBusy,
	"OOM":        ErrNoRoom,
	"UNKNOWN":    ErrUnknown,
	"ROTTEN":     ErrRotten,
	"NOTSERVING": ErrNotServing,
	"LOADING":    ErrLoading,
	"NOAUTH":     ErrAuth,
	"WRONGPASS":  ErrAuth,
}

// translateError converts a go-redis or network error into an error of this package. sent reports whether
// any bytes of the command may have been written.
func translateError(err error, write, sent bool) error {
	var reply redis.Error
	switch {
	case err == nil:
		return nil
	case errors.Is(err, redis.Nil):
		return ErrNoKey
	case errors.Is(err, Err):
		return err
	case errors.As(err, &reply):
		return errorFromReply(reply.Error())
	case write && sent:
		return fmt.Errorf("%w: the connection failed before the reply arrived: %w", ErrUnknown, err)
	}
	return fmt.Errorf("%w: %w", ErrNoRouter, err)
}

func errorFromReply(text string) error {
	word, _, _ := strings.Cut(text, " ")
	kind, known := errorsByPrefix[word]
	if !known {
		kind = ErrRefused
	}
	return fmt.Errorf("%w: %s", kind, text)
}
