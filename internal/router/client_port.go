package router

import (
	"math"
	"runtime/debug"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/distributedstorage/ds/internal/command/script"
	"github.com/distributedstorage/ds/internal/frontend/respserver"
)

// newClientPort builds the RESP server from the router's configuration. It does not listen yet.
func (r *Router) newClientPort(changes []respserver.Change, code map[string]string) *respserver.Server {
	cfg, j := respserver.DefaultConfig(r.cfg.Router, r, r.loops), r.currentJournal()
	cfg.Code, cfg.CodeStore = code, j
	cfg.Report, cfg.Observe = r.infoReport, r.observeClient
	if r.cfg.Wall != nil {
		cfg.Wall = r.cfg.Wall
	}
	if r.certs != nil {
		cfg.TLS = r.certs.Config()
	}
	if r.cfg.Leadership != nil {
		cfg.Listener, cfg.TLSListener, cfg.ConfirmLeadership = r.cfg.Leadership.Clients, r.cfg.Leadership.TLSClients, r.cfg.Leadership.ConfirmLeadership
		cfg.Routers, cfg.TransferLeadership = r.cfg.Leadership.Routers, r.cfg.Leadership.TransferLeadership
		cfg.Changed, cfg.Change = changes, r.cfg.Leadership.saveChange
		cfg.Commit = r.cfg.Leadership.Journal.SettingsCommit
		// A router that has left its raft group keeps the group's changes, which may include the password.
	} else if r.cfg.Alone {
		// Persist further changes too, or a later group would revert them.
		cfg.Changed, cfg.Change = changes, (&Leadership{Journal: j}).saveChange
	}
	cfg.Cluster = r.clusterConfig()
	cfg.Settings.Logging.Level, cfg.LogScript = r.cfg.Log.Level(), r.logScript // package embed brings its own logger
	l := &cfg.Limits
	l.Databases = int(r.cfg.Core.Geometry.Databases)
	l.MaxKey, l.MaxValue = r.cfg.MaxKey, int(r.cfg.Core.MaxValue)
	l.Script = r.cfg.Script
	l.MaxReply = max(l.MaxReply, l.MaxValue+1<<20)
	// Allow for two values: one that the client is reading and the next.
	cfg.MaxOutput += l.MaxValue
	cfg.MaxPubSubBytes += l.MaxValue
	l.MaxCommand = max(l.MaxCommand, 2*(l.MaxKey+l.MaxValue)) // any key-value pair fits
	// A transaction needs several times the memory of its request or reply.
	l.MaxCommand, cfg.LongestReply = max(l.MaxCommand, int(r.cfg.Core.TxnBytes/4)), int(r.cfg.Core.TxnBytes/3)
	l.MaxTransaction = l.MaxCommand
	if limit := debug.SetMemoryLimit(-1); limit < math.MaxInt64 {
		cfg.Memory = limit
	}
	port := respserver.New(cfg)
	if allowed := port.Settings().AllowedClients(); allowed < r.cfg.MaxClients {
		r.log.Warn("the open file limit allows fewer clients than --max-clients: raise it (ulimit -n)",
			zap.Int("clients", allowed), zap.Int("max-clients", r.cfg.MaxClients))
	}
	return port
}

var scriptLogLevels = [...]zapcore.Level{
	script.LogDebug: zapcore.DebugLevel, script.LogVerbose: zapcore.DebugLevel,
	script.LogNotice: zapcore.InfoLevel, script.LogWarning: zapcore.WarnLevel,
}

// logScript writes the lines of redis.log. Their text is a field, so that all lines of a level share one rate
// limit, and none can pass for a line of the router.
func (r *Router) logScript(name string, lines script.Log) {
	for _, line := range lines {
		r.log.Log(scriptLogLevels[line.Level], "a script called redis.log", zap.String("script", name), zap.String("text", line.Text))
	}
}

// observeClient logs client connection events, and counts the connections that the port closed. The port
// counts the other events itself.
func (r *Router) observeClient(e respserver.Event) {
	fields := []zap.Field{zap.Uint64("client", uint64(e.Conn)), zap.String("from", e.Addr)}
	switch {
	case e.Kind == respserver.EventSuspect:
		r.log.Warn(e.Reason, fields...)
	case e.Kind == respserver.EventRejected:
		r.log.Warn("client connection refused", append(fields, zap.String("reason", e.Reason))...)
	case e.Kind == respserver.EventClosed && e.Reason != "":
		r.metrics.cutOff.WithLabelValues(e.Reason).Inc()
		r.log.Info("client connection closed", append(fields, zap.String("reason", e.Reason))...)
	}
}
