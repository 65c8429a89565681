package router

import (
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/sys/certs"
)

// Config is the configuration of a Router.
type Config struct {
	Servers string // listen address for servers, such as ":7400"; port 0 = any free port
	Clients string // listen address for clients
	// SecretFile holds the secret shared by the router and its servers. It is created if missing. If empty,
	// there is no secret and any peer can connect as a server.
	SecretFile string
	Zone       string // shown in reports; empty = none
	Data       string // journal directory
	FS         vfs.FS // file system of Data; nil = the host's

	// Core is the core's configuration; identity and epoch come from the journal.
	Core step.Config
	// Alone allows a volume that belongs to a raft group. The volume then leaves the group.
	Alone bool

	Password  string // password of the default user; empty = none
	UsersFile string // see respserver.Config
	TLSPort   string // listen address for TLS clients; empty = none
	TLS       certs.Files
	// ProtectedMode refuses clients from other hosts while no password is set.
	ProtectedMode bool
	// Certificates holds the TLS files if they are already loaded. The caller then runs its Watch.
	Certificates *certs.Reloader

	config.Discovery // how clients find the leader

	MaxKey     int // bytes
	MaxClients int
	// RequestBytes limits the total size of client requests that await a reply. Above it, backpressure
	// stops reads from the clients responsible. 0 = the client port's default.
	RequestBytes int64
	// ReplyBytes is the same limit for replies that clients have not read. Values above 32 KiB may exceed
	// it by Core.LargeBytes.
	ReplyBytes int64
	Script     script.Limits // of one script; zero = none
	BusyMillis int64         // initial busy-reply-threshold; 0 = never
	Limit      step.Limit    // initial maxmemory settings; clients can change them

	Wall       func() time.Time // wall clock; nil = time.Now
	Leadership *Leadership      // nil for a single router

	Log     *zap.Logger           // nil = no logging
	Metrics prometheus.Registerer // nil = metrics are not exported
}
