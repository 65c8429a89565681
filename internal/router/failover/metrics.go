package failover

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"
)

// metrics are those of the group. The core that leads has its own, which begin at 0 with each lead.
type metrics struct {
	takeovers prometheus.Counter
	leads     prometheus.GaugeFunc
	beats     prometheus.Histogram
}

func newMetrics(r *Router) *metrics {
	m := &metrics{
		takeovers: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "ds", Name: "takeovers_total", Help: "Times at which this router began to lead its group.",
		}),
		leads: prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: "ds", Name: "leads", Help: "1 = this router leads its group.",
		}, func() float64 {
			if r.Serves() {
				return 1
			}
			return 0
		}),
		beats: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: "ds", Name: "beat_seconds", Buckets: prometheus.ExponentialBuckets(50e-6, 2, 16),
			Help: "Time until another router has said that this one still leads. Answers wait for it.",
		}),
	}
	logIndex := prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "ds", Name: "raft_log_index", Help: "Index of the last entry of this router's raft log.",
	}, func() float64 {
		if r.opening.Err() != nil {
			return 0
		}
		return float64(r.member.View().LastIndex)
	})
	if to := r.cfg.Router.Metrics; to != nil {
		to.MustRegister(m.takeovers, m.leads, m.beats, logIndex, ofCore{r})
	}
	return m
}

// ofCore is the metrics of the core that leads, and of the others as it knows them.
type ofCore struct{ r *Router }

var lacks = prometheus.NewDesc("ds_router_lacks_entries",
	"Entries of the log that a router of the group lacks, as the leader knows. -1 = it is away.", []string{"router"}, nil)

// Describe tells nothing, as those that are there change.
func (ofCore) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c ofCore) Collect(to chan<- prometheus.Metric) {
	if !c.r.Serves() {
		return
	}
	c.r.current().registry.Collect(to)
	for n, p := range c.r.member.View().Progress {
		to <- prometheus.MustNewConstMetric(lacks, prometheus.GaugeValue, float64(p.Lacks), strconv.Itoa(n))
	}
}
