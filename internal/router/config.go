package router

import (
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/sys/certs"
)

// Config is what a router is told once.
type Config struct {
	Servers string // address for servers, such as ":7400"; port 0 = the kernel chooses
	Clients string // address for clients
	// SecretFile holds the secret that router and servers share. It is made if it is not there.
	// Empty = no secret, so that anybody can be a server.
	SecretFile string
	Data       string // folder of the journal
	FS         vfs.FS // of Data; nil = the host's

	// Core is the core's configuration; identity and epoch come from the journal.
	Core step.Config
	// Alone lets the volume be of a group of routers, which it then leaves.
	Alone bool

	Password  string // of the user default; empty = none is needed
	UsersFile string // see respserver.Config
	TLSPort   string // address for clients over TLS; empty = none
	TLS       certs.Files
	// ProtectedMode refuses clients from other hosts while no password is needed.
	ProtectedMode bool
	// Certificates has the files of TLS, if they are loaded already. The caller then runs its Watch.
	Certificates *certs.Keeper

	MaxKey     int // bytes
	MaxClients int
	// RequestBytes bounds what clients have sent and not been answered, in bytes. Past it the
	// clients that cause it are read no further. 0 = the client port's default.
	RequestBytes int64
	// AnswerBytes bounds what clients asked for and have not taken, likewise. Values above 32 KiB
	// may pass it by Core.LargeBytes.
	AnswerBytes int64
	Script      script.Limits // zero = the client port's default
	Limit       step.Limit    // of what the store holds; clients can change it

	Wall func() time.Time // the wall clock; nil = the machine's
	Lead *Lead            // nil = there are no other routers

	Log     *zap.Logger           // nil = nothing is logged
	Metrics prometheus.Registerer // nil = metrics are counted and not shown
}
