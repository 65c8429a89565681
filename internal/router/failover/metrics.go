package failover

import (
	"math/bits"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/distributedstorage/ds/internal/router"
)

// metrics holds the metrics of the raft group. The leader's core has its own, which restart at 0 with each
// leadership.
type metrics struct {
	failovers        prometheus.Counter
	isLeader         prometheus.GaugeFunc
	readIndexLatency prometheus.Histogram
}

func newMetrics(r *Router) *metrics {
	m := &metrics{
		failovers: prometheus.NewCounter(prometheus.CounterOpts{
			Namespace: "ds", Name: "takeovers_total", Help: "Number of times that this router became the leader of its raft group.",
		}),
		isLeader: prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Namespace: "ds", Name: "leads", Help: "1 if this router is the serving leader of its raft group, otherwise 0.",
		}, func() float64 {
			if r.Serves() {
				return 1
			}
			return 0
		}),
		readIndexLatency: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: "ds", Name: "beat_seconds", Buckets: prometheus.ExponentialBuckets(50e-6, 2, 16),
			Help: "Duration of a leadership check (raft ReadIndex round). Replies to clients wait for it.",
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
		to.MustRegister(m.failovers, m.isLeader, m.readIndexLatency, logIndex, leaderCollector{r})
		to.MustRegister(router.NewSearchCollector(&r.cfg.Router))
	}
	return m
}

// leaderCollector collects the core's metrics and the followers' lag, while this router is the leader.
type leaderCollector struct{ r *Router }

var lagDesc = prometheus.NewDesc("ds_router_lacks_entries",
	"Lag of a router in raft log entries, as seen by the leader. -1 if the router is down.", []string{"router"}, nil)

var (
	lossyDesc = prometheus.NewDesc("ds_router_link_lossy",
		"1 if the link between two routers keeps losing packets, otherwise 0.", []string{"routers"}, nil)
	cutOffDesc = prometheus.NewDesc("ds_cut_off_servers",
		"Number of servers that reach a follower, but not the leader.", nil, nil)
	clockDesc = prometheus.NewDesc("ds_router_clock_offset_seconds",
		"Time by which a router's wall clock is ahead of the leader's.", []string{"router"}, nil)
)

// Describe implements prometheus.Collector. It describes nothing, because the set of metrics changes with
// leadership.
func (leaderCollector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c leaderCollector) Collect(to chan<- prometheus.Metric) {
	if !c.r.Serves() {
		return
	}
	c.r.currentLeadership().registry.Collect(to)
	for n, p := range c.r.member.View().Progress {
		to <- prometheus.MustNewConstMetric(lagDesc, prometheus.GaugeValue, float64(p.Lag), strconv.Itoa(n))
	}
	c.collectNetwork(to)
	for _, clock := range c.r.compareClocks() {
		seconds := float64(clock.Millis) / 1000
		to <- prometheus.MustNewConstMetric(clockDesc, prometheus.GaugeValue, seconds, strconv.Itoa(clock.Router))
	}
}

func (c leaderCollector) collectNetwork(to chan<- prometheus.Metric) {
	network := c.r.member.View().Network
	cutOff := bits.OnesCount64(network.CutOffServers)
	to <- prometheus.MustNewConstMetric(cutOffDesc, prometheus.GaugeValue, float64(cutOff))
	for n, ends := range [...]string{"1-2", "0-2", "0-1"} {
		value := 0.0
		if network.Lossy[n] {
			value = 1
		}
		to <- prometheus.MustNewConstMetric(lossyDesc, prometheus.GaugeValue, value, ends)
	}
}
