package respserver

import (
	"crypto/tls"
	"net"
	"time"

	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// defaultSamples is that of Redis.
const defaultSamples = 5

// Config is the settings of a client port. A zero value that makes no sense means that of
// DefaultConfig.
type Config struct {
	Addr        string       // to listen on; port 0 = the kernel chooses
	Listener    net.Listener // gives connections in its place; nil = there is none
	Engine      Engine
	TLSAddr     string          // to listen on for encrypted connections, if TLS is not nil
	TLS         *tls.Config     // of a server
	TLSListener net.Listener    // gives connections in the place of TLSAddr; nil = there is none
	Loops       []*netpoll.Loop // that serve the clients; at least one, and running
	Limits      resp.Limits
	Password    string // of the user default; empty = none is needed
	// ProtectedMode refuses clients from other hosts while the user default needs no password.
	ProtectedMode bool
	// UsersFile has the users, as Redis' aclfile; empty = there is none, and they last as long as the port.
	UsersFile string
	// AppendFsync is what CONFIG tells of the durability, in Redis' words: always, everysec or no.
	AppendFsync string
	LogLevel    string // that CONFIG tells, likewise: debug, notice or warning

	MaxClients                int           // connections; past it a new one gets an error and is closed
	RequestBytes              int64         // received and not answered, of all clients; past it those that cause it are not read
	AnswerBytes               int64         // under way to all clients or not taken by them; past it those that hold most are not read
	ValueBytes                int64         // of large values that the engine lends at a time
	MaxPubSubBytes            int           // bytes of messages that one client has not taken; past it the connection is closed
	TrackedKeys               int           // keys that caches of clients may hold; past it they are told to forget some
	MaxOutput                 int           // bytes answered and not taken by one client; past it the connection is closed
	PauseOutput               int           // likewise; past it what the client sends is kept and not executed
	ReadAhead                 int           // bytes kept so; past it the client is served up to half of MaxOutput, then not read
	StallTimeout              time.Duration // with a client that takes no answers or leaves a command unfinished
	StallTimeoutUnderPressure time.Duration // likewise if others need the memory that it holds
	FinishTimeout             time.Duration // for the last answers of a connection that is being closed

	// Wall is the wall clock, which TIME tells; nil = the machine's.
	Wall func() time.Time
	// Limit is how much the store may hold. CONFIG SET changes it.
	Limit step.Limit
	// Changed is what clients have changed with CONFIG SET on a router that led before this one, and Change
	// is told of further changes; nil = there are no others.
	Changed []Change
	Change  func(Change)
	// Commit returns a function that waits until all changes so far are committed, or fails. The replies to
	// those commands wait for it. nil = changes are not replicated.
	Commit func() (wait func() error)
	// Routers tells of the others, and Lead hands the lead over to one: see resp.Host.
	Routers func() []resp.Router
	Lead    func(router int) (why string)
	// Memory is what INFO tells of the process' memory limit in bytes; 0 = none.
	Memory int64
	// ConfirmLeadership asks the other routers whether this one still leads, and calls yes if so, from another
	// goroutine. It must not block. nil: there are no others, and no answer waits.
	ConfirmLeadership func(yes func())
	// Observe is told what happens; nil = nobody. It must not block.
	Observe func(Event)

	watch time.Duration // between looks at all connections
}

// DefaultConfig is a port on addr with the design's limits.
func DefaultConfig(addr string, engine Engine, loops []*netpoll.Loop) Config {
	return Config{
		Addr: addr, Engine: engine, Loops: loops, Limits: resp.DefaultLimits(), AppendFsync: "always", LogLevel: "notice",
		MaxClients: 10000, RequestBytes: 256 << 20, AnswerBytes: 64 << 20, ValueBytes: 128 << 20,
		MaxPubSubBytes: 32 << 20, TrackedKeys: 1_000_000,
		MaxOutput: 64 << 20, PauseOutput: 1 << 20, ReadAhead: 64 << 20,
		StallTimeout: time.Minute, StallTimeoutUnderPressure: time.Second, FinishTimeout: 5 * time.Second, watch: watchInterval,
	}
}

// complete fills in what was left out.
func (c *Config) complete() {
	d := DefaultConfig(c.Addr, c.Engine, c.Loops)
	if c.Limits == (resp.Limits{}) {
		c.Limits = d.Limits
	}
	setDefault(&c.AppendFsync, d.AppendFsync)
	setDefault(&c.LogLevel, d.LogLevel)
	setDefault(&c.MaxClients, d.MaxClients)
	setDefault(&c.RequestBytes, d.RequestBytes)
	setDefault(&c.AnswerBytes, d.AnswerBytes)
	setDefault(&c.ValueBytes, d.ValueBytes)
	setDefault(&c.MaxPubSubBytes, d.MaxPubSubBytes)
	setDefault(&c.Limit.Samples, defaultSamples)
	setDefault(&c.TrackedKeys, d.TrackedKeys)
	setDefault(&c.MaxOutput, d.MaxOutput)
	setDefault(&c.PauseOutput, d.PauseOutput)
	setDefault(&c.ReadAhead, d.ReadAhead)
	setDefault(&c.StallTimeout, d.StallTimeout)
	setDefault(&c.StallTimeoutUnderPressure, d.StallTimeoutUnderPressure)
	setDefault(&c.watch, d.watch)
	setDefault(&c.FinishTimeout, d.FinishTimeout)
	if c.Wall == nil {
		c.Wall = time.Now
	}
	if c.Routers == nil {
		c.Routers, c.Lead = func() []resp.Router { return nil }, func(int) string { return "there is one router" }
	}
	if c.Observe == nil {
		c.Observe = func(Event) {}
	}
}

func setDefault[T comparable](v *T, d T) {
	var zero T
	if *v == zero {
		*v = d
	}
}
