package resp

import (
	"github.com/distributedstorage/ds/internal/command/acl"
	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/frontend/pubsub"
	"github.com/distributedstorage/ds/internal/kv"
)

// Host is what a session asks of the process around it. The session calls it from inside its own
// methods. So an implementation must not call the session, nor wait for anybody who does.
type Host interface {
	// Now is the time of the wall clock, in Unix milliseconds.
	Now() int64
	// Begin is called once for all commands that have arrived together. It returns Micros, and what
	// the host says about these commands: see ofHost.
	Begin() (micros int64, heed Checks)
	// WithBroker lets f use the board of the port. f must not call the host.
	WithBroker(f func(*pubsub.Broker))
	// Mail takes what the board has posted to a client and Deliver was not given yet.
	Mail(id step.ConnID) []*pubsub.Message
	// Addr is the address of a client.
	Addr(id step.ConnID) string
	// Micros is a time in microseconds that never goes back, for measuring durations.
	Micros() int64
	// Count adds what a session has counted to the Counters.
	Count(n *Counts)
	// Facts is what INFO shows about the process.
	Facts() ServerInfo
	// Users lets a function use the users of the port. All sessions share them.
	Users(use func(us *acl.Users))
	// LoadUsers reads their file, or says what is wrong with it. there is false if the port has none.
	LoadUsers() (there bool, err error)
	// SaveUsers writes it, likewise.
	SaveUsers() (there bool, err error)
	// Random fills b with what nobody can guess.
	Random(b []byte)
	// Settings returns all settings, ordered by name.
	Settings() []Setting
	// Configure changes all these settings, or none of them.
	Configure(changes []Setting) *SettingError
	// Replicated reports whether changes of users and settings go to a replicated log.
	Replicated() bool
	// AwaitCommit has the client's Session.Committed called later, when all such changes so far are committed.
	// If that fails, the connection is closed.
	AwaitCommit(id step.ConnID)
	// ResetStat sets the counters of INFO to zero.
	ResetStat()
	// SlowerThan is how long a command may take before it is slow, in microseconds. Negative: as
	// long as it likes.
	SlowerThan() int64
	// NoteSlow puts a command into the slow log, with an ID and the client's address.
	NoteSlow(c SlowCommand)
	// SlowLog returns the slow log, the latest command first.
	SlowLog() []SlowCommand
	// ResetSlowLog empties it.
	ResetSlowLog()
	// SpikesFrom is how long a command takes that Spikes notes, in milliseconds.
	SpikesFrom() int64
	// Spikes lets a function use the spikes of the port.
	Spikes(use func(l *LatencyMonitor))
	// Clients returns the connections, ordered by id.
	Clients() []Client
	// Routers returns the routers of the group, by number; none if there is one router.
	Routers() []Router
	// Lead hands the lead over to another router. It returns why it can't; empty: it does.
	Lead(router int) string
	// Kill closes a connection. If it is the caller's own, its answers are sent first. Kill returns
	// false if there is no such connection.
	Kill(id step.ConnID) bool
	// Pause makes the commands of all clients wait for so many milliseconds, or only those that
	// write. Of two pauses, the later end and the stricter kind count.
	Pause(millis int64, all bool)
	// Unpause ends the pause.
	Unpause()
	// Scripts lets a function use the scripts that EVALSHA can call. All sessions share them.
	Scripts(use func(c *script.Cache))
	// Suspect tells the operator that a connection behaves like an attacker. One that SpeaksHTTP is
	// closed too, without an answer.
	Suspect(id step.ConnID, of Suspicion)
}

// Router is one router of a group.
type Router struct {
	State string // leads, follows, behind or away
	Lacks int64  // entries of the log
	// Syncs counts the syncs of its disk since its start; -1: it is away, or of release 0.2.0.
	Syncs int64
	// Reaches has a bit for each router that it has just heard from.
	Reaches int64
}

// Suspicion is why a connection is suspected.
type Suspicion uint8

const (
	WrongPassword Suspicion = iota // somebody may be guessing passwords
	SpeaksHTTP                     // a web page may be making a browser send commands
)

// Setting is a name and a value, as in CONFIG.
type Setting struct{ Name, Value string }

// SettingError says which change was refused and why, worded as in CONFIG SET.
type SettingError struct {
	Name string
	Text string // empty: there is no such setting
}

// Client is one connection, as CLIENT LIST shows it.
type Client struct {
	ID            step.ConnID
	Addr          string
	LocalAddr     string
	Name          string
	User          string
	LibName       string
	LibVersion    string
	Command       string
	AgeSeconds    int64
	IdleSeconds   int64
	DB            kv.DB
	Resp3         bool
	NoEvict       bool
	NoTouch       bool
	Paused        bool
	Subscriptions Subscriptions
	InputBytes    int
	OutputBytes   int
	Authenticated bool
}

// ServerInfo is what INFO shows about the process.
type ServerInfo struct {
	Counters            *Counters
	RunID               string
	TCPPort             int
	ProcessID           int
	Loading             bool // requests wait for servers
	UptimeSeconds       int64
	ConnectedClients    int64
	PausedClients       int64 // whose command waits for the end of a pause
	MaxClients          int64
	Held                int64 // keys and values of one copy, bytes
	UsedMemory          int64 // heap, bytes
	Resident            int64 // whole process, bytes
	PeakResident        int64
	Memory              int64 // that the process may use, bytes; 0: no limit
	Limit               step.Limit
	SystemCPU           float64 // seconds
	UserCPU             float64
	TotalConnections    int64
	RejectedConnections int64
	ExpiredKeys         int64
	EvictedKeys         int64
	Channels            int64 // that have subscribers, as the next two
	Patterns            int64
	ShardChannels       int64
	Trackers            int64 // clients with a cache
	TrackedKeys         int64 // that they may hold
	TrackedReaders      int64 // of all those keys together
	TrackedPrefixes     int64 // beginnings of keys that clients want to be told of
	CachedScripts       int64 // that EVALSHA can call
	NetInput            int64 // bytes
	NetOutput           int64 // bytes
	OpsPerSecond        int64 // recently, as the next two
	InputPerSecond      int64 // bytes
	OutputPerSecond     int64
}
