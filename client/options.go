package client

import (
	"crypto/tls"
	"time"
)

// Option configures a [Client]. Pass options to [Dial] or [New].
type Option func(*settings)

type settings struct {
	addr           string
	database       int
	user, password string
	tls            *tls.Config
	timeout        time.Duration
	heartbeat      time.Duration
	queueBytes     int64
	storeBytes     int64
	onSetFailed    func(key string, err error)
}

func defaultSettings(addr string) settings {
	return settings{
		addr: addr, timeout: 10 * time.Second, heartbeat: 250 * time.Millisecond,
		queueBytes: 32 << 20, storeBytes: 64 << 20,
	}
}

// Database selects the database that the client uses. The default is 0.
func Database(n int) Option { return func(s *settings) { s.database = n } }

// Password sets the password that the client authenticates with. By default it does not authenticate.
func Password(p string) Option { return func(s *settings) { s.password = p } }

// User sets the ACL user that the client authenticates as, together with [Password]. The default is
// "default".
func User(name string) Option { return func(s *settings) { s.user = name } }

// TLS makes the client connect over TLS. If c.ServerName is empty, the router's certificate must be valid
// for the host in the address.
func TLS(c *tls.Config) Option { return func(s *settings) { s.tls = c } }

// Timeout sets how long the client waits for a reply before it treats the connection as lost. The default
// is 10 s, well above the router's own deadline of 500 ms.
// It also limits how long [Dial] tries to connect.
func Timeout(d time.Duration) Option { return func(s *settings) { s.timeout = d } }

// Heartbeat sets the interval at which an idle connection is pinged. It is also the initial delay between
// connection attempts, which backs off to four times this value. The default is 250 ms.
func Heartbeat(d time.Duration) Option { return func(s *settings) { s.heartbeat = d } }

// QueueBytes limits the total size of commands that are queued or awaiting a reply. Each counts as its key
// and value plus 128 bytes. At the limit, the Send methods fail with [ErrFull] and methods that take a
// context block. The default is 32 MiB.
func QueueBytes(n int64) Option { return func(s *settings) { s.queueBytes = n } }

// StoreBytes limits the reply buffer, which holds replies to [Client.SendGet] until they are collected. At
// the limit SendGet fails with [ErrFull], and so does [Client.Get] for a reply that did not fit. The same
// limit applies separately to the reply to [Client.SendGetKeys]. The default is 64 MiB.
func StoreBytes(n int64) Option { return func(s *settings) { s.storeBytes = n } }

// OnSetFailed registers a callback for every [Client.SendSet] that the router did not acknowledge. Calls
// are made one at a time, in order, on the client's own goroutine. So f must return quickly, and may call
// only the client's Send methods.
func OnSetFailed(f func(key string, err error)) Option {
	return func(s *settings) { s.onSetFailed = f }
}
