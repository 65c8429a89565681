package server

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/distributedstorage/ds/internal/sys/build"
)

const namespace = "ds"

// metrics holds the Prometheus metrics of one server.
type metrics struct {
	session prometheus.Gauge
	handled atomic.Uint64 // requests from the router
	syncs   prometheus.Histogram
}

func newMetrics() *metrics {
	name := func(s string) string { return prometheus.BuildFQName(namespace, "", s) }
	return &metrics{
		session: prometheus.NewGauge(prometheus.GaugeOpts{Name: name("session"), Help: "1 if the server has a session with the router, else 0."}),
		syncs: prometheus.NewHistogram(prometheus.HistogramOpts{Name: name("sync_seconds"), Help: "Duration of log syncs, in seconds.",
			Buckets: prometheus.ExponentialBuckets(50e-6, 2, 18)}),
	}
}

func (m *metrics) register(to prometheus.Registerer) {
	to.MustRegister(m.session, m.syncs, prometheus.NewCounterFunc(
		prometheus.CounterOpts{Namespace: namespace, Name: "frames_total", Help: "Requests from the router that this server has handled."},
		func() float64 { return float64(m.handled.Load()) }))
	to.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: namespace, Name: "server_build_info", Help: "Always 1; the label has the server's release and commit.",
		ConstLabels: prometheus.Labels{"version": build.Version()},
	}, func() float64 { return 1 }))
}
