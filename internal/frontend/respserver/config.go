package respserver

import (
	"crypto/tls"
	"net"
	"time"

	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/transport/netpoll"
)

// defaultSamples is Redis' default for maxmemory-samples.
const defaultSamples = 5

// Config configures a Server. Where zero is not a meaningful value, it selects that of DefaultConfig.
type Config struct {
	Addr        string       // listen address; port 0 = any free port
	Listener    net.Listener // if not nil, used instead of Addr
	Engine      Engine
	TLSAddr     string          // listen address for TLS, if TLS is not nil
	TLS         *tls.Config     // server-side configuration
	TLSListener net.Listener    // if not nil, used instead of TLSAddr
	Loops       []*netpoll.Loop // running event loops for the clients; at least one
	Limits      resp.Limits
	Password    string // password of the default user; empty = none
	// ProtectedMode refuses clients from other hosts while the default user needs no password.
	ProtectedMode bool
	// UsersFile is the ACL file, like Redis' aclfile. If it is empty, users last only as long as the
	// Server.
	UsersFile string
	// AppendFsync is the durability that CONFIG GET reports, in Redis' terms: always, everysec or no.
	AppendFsync string
	LogLevel    string // reported by CONFIG GET: debug, notice or warning

	MaxClients int // connections; any more get an error and are closed
	// RequestBytes limits the requests that await a reply, over all clients. Above it, the clients
	// responsible are not read.
	RequestBytes int64
	// ReplyBytes limits the expected and unread replies, over all clients. Near it, the largest holders are
	// not read.
	ReplyBytes     int64
	ValueBytes     int64 // bytes of large values that the engine lends at a time
	LongestReply   int   // bytes of the engine's longest reply, by which a client may exceed MaxOutput
	MaxPubSubBytes int   // bytes of unread messages at which a client is disconnected
	TrackedKeys    int   // keys tracked for client-side caching; any more cause invalidations
	MaxOutput      int   // bytes of unread replies at which a client is disconnected
	PauseOutput    int   // bytes of unread replies at which a client's requests are buffered, not executed
	// ReadAhead limits those buffered bytes. Above it, the client is served up to half of MaxOutput, and
	// then not read.
	ReadAhead                 int
	StallTimeout              time.Duration // for a client that reads no replies or leaves a command incomplete
	StallTimeoutUnderPressure time.Duration // the same, while other clients need its memory
	FinishTimeout             time.Duration // for the last replies on a closing connection

	// Wall is the wall clock that TIME reports; nil = time.Now.
	Wall func() time.Time
	// Limit holds the maxmemory settings. CONFIG SET changes them.
	Limit step.Limit
	// BusyMillis is the initial busy-reply-threshold; 0 = never.
	BusyMillis int64
	// Changed lists the changes that clients made under earlier leaders, and Change is called for each
	// further one. Both are nil for a single router.
	Changed []Change
	Change  func(Change)
	// Commit returns a function that waits until all changes so far are committed, or fails. The replies to
	// those commands wait for it. nil = changes are not replicated.
	Commit func() (wait func() error)
	// Code has the rows that CodeStore held at startup. Without a CodeStore, libraries and loaded scripts
	// last only as long as the Server.
	Code      map[string]string
	CodeStore CodeStore
	// Routers describes the raft group, and TransferLeadership hands over to another router: see resp.Host.
	Routers            func() []resp.Router
	TransferLeadership func(router int) (why string)
	Cluster            *Cluster // nil = the port serves as a standalone Redis
	// Report returns the fields of INFO REPORT. It must not block. nil = there is no such section.
	Report func() []resp.Setting
	// Memory is the process's memory limit in bytes, for INFO; 0 = none.
	Memory int64
	// ConfirmLeadership starts a ReadIndex round, and calls yes from another goroutine if a quorum confirms
	// that this router is the leader. It must not block. If it is nil, replies are not delayed.
	ConfirmLeadership func(yes func())
	// Observe, if not nil, receives connection events. It must not block.
	Observe func(Event)
	// LogScript, if not nil, receives the lines of redis.log. It must not block.
	LogScript func(name string, lines script.Log)

	reapInterval time.Duration // period of the reaper
}

// DefaultConfig returns a Config for addr with the default limits.
func DefaultConfig(addr string, engine Engine, loops []*netpoll.Loop) Config {
	return Config{
		Addr: addr, Engine: engine, Loops: loops, Limits: resp.DefaultLimits(), AppendFsync: "always", LogLevel: "notice",
		MaxClients: 10000, RequestBytes: 256 << 20, ReplyBytes: 64 << 20, ValueBytes: 128 << 20,
		MaxPubSubBytes: 32 << 20, TrackedKeys: 1_000_000,
		MaxOutput: 64 << 20, PauseOutput: 1 << 20, ReadAhead: 64 << 20,
		StallTimeout: time.Minute, StallTimeoutUnderPressure: time.Second, FinishTimeout: 5 * time.Second, reapInterval: defaultReapInterval,
	}
}

// applyDefaults fills in the fields that are unset.
func (c *Config) applyDefaults() {
	d := DefaultConfig(c.Addr, c.Engine, c.Loops)
	if c.Limits == (resp.Limits{}) {
		c.Limits = d.Limits
	}
	setDefault(&c.AppendFsync, d.AppendFsync)
	setDefault(&c.LogLevel, d.LogLevel)
	setDefault(&c.MaxClients, d.MaxClients)
	setDefault(&c.RequestBytes, d.RequestBytes)
	setDefault(&c.ReplyBytes, d.ReplyBytes)
	setDefault(&c.ValueBytes, d.ValueBytes)
	setDefault(&c.MaxPubSubBytes, d.MaxPubSubBytes)
	setDefault(&c.Limit.Samples, defaultSamples)
	setDefault(&c.TrackedKeys, d.TrackedKeys)
	setDefault(&c.MaxOutput, d.MaxOutput)
	setDefault(&c.PauseOutput, d.PauseOutput)
	setDefault(&c.ReadAhead, d.ReadAhead)
	setDefault(&c.StallTimeout, d.StallTimeout)
	setDefault(&c.StallTimeoutUnderPressure, d.StallTimeoutUnderPressure)
	setDefault(&c.reapInterval, d.reapInterval)
	setDefault(&c.FinishTimeout, d.FinishTimeout)
	if c.Wall == nil {
		c.Wall = time.Now
	}
	if c.Routers == nil {
		c.Routers, c.TransferLeadership = func() []resp.Router { return nil }, func(int) string { return "there is one router" }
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
