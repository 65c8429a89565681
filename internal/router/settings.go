package router

import (
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/ops/config"
)

// FromSettings builds a Config from the process's flags and environment.
func FromSettings(s config.Router, log *zap.Logger, metrics prometheus.Registerer) Config {
	return Config{
		Servers: s.Servers, Clients: s.Clients, SecretFile: s.SecretFile, Data: s.Data, Core: s.Core, Alone: s.Alone, Zone: s.Zone,
		TLSPort: s.TLSPort, TLS: s.TLS, ProtectedMode: s.ProtectedMode, Discovery: s.Discovery,
		Password: s.Password, UsersFile: s.UsersFile, MaxKey: s.MaxKey, MaxClients: s.MaxClients, RequestBytes: s.RequestBytes, ReplyBytes: s.AnswerBytes,
		Script: s.Script, BusyMillis: s.BusyMillis, Limit: s.Limit,
		Log: log, Metrics: metrics,
	}
}
