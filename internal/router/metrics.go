package router

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/frontend/respserver"
	"github.com/distributedstorage/ds/internal/kv/fault"
	"github.com/distributedstorage/ds/internal/kv/wire"
	"github.com/distributedstorage/ds/internal/sys/build"
)

// queryTimeout is how long the router's own questions to its core may take.
const queryTimeout = time.Second

const namespace = "ds"

// metrics are the router's counters, of one router.
type metrics struct {
	steps     prometheus.Counter
	syncs     prometheus.Histogram
	synced    prometheus.Counter
	large     prometheus.Counter
	strangers prometheus.Counter
	repaired  *prometheus.CounterVec // by server
	cutOff    *prometheus.CounterVec // by reason
	events    [len(eventForms)]prometheus.Counter
	faults    [faultKinds]prometheus.Counter
}

func newMetrics(servers uint16) *metrics {
	m := &metrics{
		steps: counter("steps_total", "Turns of the core; each serves many commands at a time.", nil),
		syncs: prometheus.NewHistogram(prometheus.HistogramOpts{
			Namespace: namespace, Name: "journal_sync_seconds", Help: "Syncs of the journal; all writes that wait at a time share one.",
			Buckets: prometheus.ExponentialBuckets(50e-6, 2, 18),
		}),
	}
	m.synced = counter("journal_syncs_total", "The count of journal_sync_seconds, by its earlier name.", nil)
	m.large = counter("large_values_total", "Values above 32 KiB that were sent to servers, in chunks.", nil)
	m.strangers = counter("strangers_total", "Connections to the port for servers that did not prove to know the secret.", nil)
	m.repaired = prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: namespace, Name: "server_repaired_bytes_total", Help: "Bytes of values that reads and the sweep wrote back to the server.",
	}, []string{"server"})
	m.cutOff = prometheus.NewCounterVec(prometheus.CounterOpts{
		Namespace: namespace, Name: "client_cutoffs_total", Help: "Client connections that the router closed, by the reason that is in the log.",
	}, []string{"reason"})
	for i := range servers {
		m.repaired.WithLabelValues(strconv.Itoa(int(i))) // it is there from 0 on
	}
	for _, reason := range respserver.Reasons {
		m.cutOff.WithLabelValues(reason) // likewise
	}
	for i := range eventForms {
		m.events[i] = counter(eventForms[i].metric+"_total", eventForms[i].help, nil)
	}
	words := map[string]prometheus.Counter{}
	for i := range m.faults {
		word := fault.Kind(i).Prefix()
		if words[word] == nil {
			words[word] = counter("faults_total", "Commands answered with an error, by its first word.", prometheus.Labels{"fault": word})
		}
		m.faults[i] = words[word]
	}
	return m
}

func counter(name, help string, labels prometheus.Labels) prometheus.Counter {
	return prometheus.NewCounter(prometheus.CounterOpts{Namespace: namespace, Name: name, Help: help, ConstLabels: labels})
}

// register shows the counters, and the gauges that are asked of the core at each scrape.
func (r *Router) register(to prometheus.Registerer) {
	to.MustRegister(r.metrics.steps, r.metrics.syncs, r.metrics.synced, r.metrics.large, r.metrics.strangers, r.metrics.repaired, r.metrics.cutOff, gauges{r})
	for _, c := range r.metrics.events {
		to.MustRegister(c)
	}
	for i, c := range r.metrics.faults {
		if i > int(fault.OK) && !slices.Contains(r.metrics.faults[:i], c) {
			to.MustRegister(c)
		}
	}
}

func (m *metrics) countFaults(counts *[faultKinds]uint32) {
	for i, n := range counts {
		if n > 0 {
			m.faults[i].Add(float64(n))
		}
	}
}

func descOf(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(prometheus.BuildFQName(namespace, "", name), help, labels, nil)
}

var (
	serverState = descOf("server_state", "0 = away, 1 = behind, 2 = in sync.", "server")
	movesLeft   = descOf("moves_left", "Copies that are still to move to other servers: see DS RESIZE.")
	serverOwed  = descOf("server_owed_entries", "Keys owed to the server.", "server")
	serverDirty = descOf("server_dirty_partitions", "Partitions of the server with a dirty mark.", "server")
	serverKeys  = descOf("server_keys", "Live keys of the server, as of its latest heartbeat.", "server")
	serverFull  = descOf("server_full", "1 = the server has no room for new records.", "server")
	serverMem   = descOf("server_memory_used_ratio", "Used part of the memory that the server's keys may take; 1 = full.", "server")
	serverDisk  = descOf("server_disk_used_ratio", "Used part of the server's disk, without its reserve; 1 = full.", "server")
	converged   = descOf("is_converged", "1 = nothing owed, and all copies were found equal.")
	tableOwed   = descOf("table_owed_entries", "Keys owed to any server.")
	tableShrunk = descOf("table_shrunk_entries", "Owed keys whose value is on the disk of one server alone: the journal has let go of it.")
	tableBytes  = descOf("table_bytes", "Memory that notes of owed keys take; --table-budget limits it.")
	tableBuffer = descOf("table_buffered_entries", "Keys whose newest record no server has.")
	clients     = descOf("clients", "Client connections.")
	clientBytes = descOf("client_request_bytes", "Memory of requests that are not answered.")
	answerBytes = descOf("client_answer_bytes", "Memory of answers that clients have not taken; --answer-budget limits it.")
	opened      = descOf("client_connections_total", "Client connections taken in.")
	rejected    = descOf("client_rejections_total", "Client connections refused.")
	commands    = descOf("commands_total", "Commands of clients that were executed.")
	requests    = descOf("requests_total", "The same as commands_total, by its earlier name.")
	denied      = descOf("client_wrong_passwords_total", "Wrong passwords that clients gave.")
	expired     = descOf("expired_keys_total", "Keys that were removed because their time was over.")
	evicted     = descOf("evicted_keys_total", "Keys that were deleted because of maxmemory.")
	heldBytes   = descOf("held_bytes", "Keys and values that the store holds, each counted once: what maxmemory limits.")
	bytesIn     = descOf("client_input_bytes_total", "Bytes received from clients.")
	bytesOut    = descOf("client_output_bytes_total", "Bytes sent to clients.")
	failedNow   = descOf("journal_failed", "1 = the journal failed and is not open again yet.")
	hits        = descOf("hits_total", "Reads that found a key.")
	misses      = descOf("misses_total", "Reads that found none.")
	limit       = descOf("maxmemory_bytes", "What ds_held_bytes may reach; 0 = no limit.")
	took        = descOf("command_seconds", "Time from taking a command up to its answer.", "kind")
	certificate = descOf("certificate_end_seconds", "When the certificate of --tls-port ends, in Unix time; 0 = there is none.")
	backupTime  = descOf("backup_time_seconds", "Unix time of the latest dsctl backup; 0 = none since the start.")
	buildInfo   = descOf("build_info", "1, with the release and the commit.", "version")
	tableDirty  = descOf("table_dirty_marks", "Dirty marks, one for each server and partition.")
)

// gauges asks the core for its state when it is scraped.
type gauges struct{ r *Router }

func (gauges) Describe(to chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		serverState, serverOwed, serverDirty, serverKeys, serverFull, serverMem, serverDisk, converged, tableOwed, tableBuffer, tableShrunk, tableBytes, tableDirty,
		failedNow, clients, clientBytes, answerBytes, opened, rejected, commands, requests, denied, expired, evicted, heldBytes, bytesIn, bytesOut,
		hits, misses, limit, took, buildInfo, certificate, backupTime, movesLeft,
		scrubProgress, scrubFinished, scrubUnrepaired,
	} {
		to <- d
	}
}

func (g gauges) Collect(to chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), queryTimeout)
	defer cancel()
	failed := 0.0
	if g.r.broken() != nil {
		failed = 1
	}
	give(to, buildInfo, prometheus.GaugeValue, 1, build.Version())
	give(to, failedNow, prometheus.GaugeValue, failed)
	// Not serving, there is nothing to show but zeros that mean nothing.
	if servers, err := g.r.Servers(ctx); err == nil {
		giveServers(to, servers)
	}
	if c, err := g.r.Convergence(ctx); err == nil {
		giveConvergence(to, &c)
	}
	if m, err := g.r.Resizing(ctx); err == nil {
		give(to, movesLeft, prometheus.GaugeValue, float64(m.Left))
	}
	if scrub, err := g.r.Scrub(ctx); err == nil {
		giveScrub(to, &scrub)
	}
	if port := g.r.clients.Load(); port != nil {
		giveClients(to, port.Stats())
		end := 0.0
		if g.r.certs != nil {
			end = float64(g.r.certs.End().Unix())
		}
		give(to, certificate, prometheus.GaugeValue, end)
	}
}

func give(to chan<- prometheus.Metric, d *prometheus.Desc, kind prometheus.ValueType, value float64, labels ...string) {
	to <- prometheus.MustNewConstMetric(d, kind, value, labels...)
}

func giveServers(to chan<- prometheus.Metric, servers []status.ServerStatus) {
	for i := range servers {
		s := &servers[i]
		label := strconv.Itoa(int(s.Number))
		give(to, serverState, prometheus.GaugeValue, float64(s.State), label)
		give(to, serverOwed, prometheus.GaugeValue, float64(s.Owed), label)
		give(to, serverDirty, prometheus.GaugeValue, float64(s.Dirty), label)
		if s.State != status.Away {
			give(to, serverKeys, prometheus.GaugeValue, float64(s.Keys), label)
			give(to, serverFull, prometheus.GaugeValue, float64(min(s.Room, wire.RoomLow)), label)
			give(to, serverMem, prometheus.GaugeValue, float64(s.Memory)/1000, label)
			give(to, serverDisk, prometheus.GaugeValue, float64(s.Disk)/1000, label)
		}
	}
}

func giveConvergence(to chan<- prometheus.Metric, c *status.Convergence) {
	one := 0.0
	if c.Converged {
		one = 1
	}
	give(to, converged, prometheus.GaugeValue, one)
	give(to, tableOwed, prometheus.GaugeValue, float64(c.Owed))
	give(to, tableBuffer, prometheus.GaugeValue, float64(c.Buffered))
	give(to, tableShrunk, prometheus.GaugeValue, float64(c.Shrunk))
	give(to, tableBytes, prometheus.GaugeValue, float64(c.Table))
	give(to, tableDirty, prometheus.GaugeValue, float64(c.Dirty))
}

func giveClients(to chan<- prometheus.Metric, s respserver.Stats) {
	give(to, clients, prometheus.GaugeValue, float64(s.Clients))
	give(to, clientBytes, prometheus.GaugeValue, float64(s.RequestBytes))
	give(to, answerBytes, prometheus.GaugeValue, float64(s.AnswerBytes))
	give(to, opened, prometheus.CounterValue, float64(s.Opened))
	give(to, rejected, prometheus.CounterValue, float64(s.Rejected))
	give(to, commands, prometheus.CounterValue, float64(s.Commands))
	give(to, requests, prometheus.CounterValue, float64(s.Commands))
	give(to, denied, prometheus.CounterValue, float64(s.Denied))
	give(to, expired, prometheus.CounterValue, float64(s.Expired))
	give(to, evicted, prometheus.CounterValue, float64(s.Evicted))
	give(to, heldBytes, prometheus.GaugeValue, float64(s.Held))
	give(to, bytesIn, prometheus.CounterValue, float64(s.BytesIn))
	give(to, bytesOut, prometheus.CounterValue, float64(s.BytesOut))
	give(to, hits, prometheus.CounterValue, float64(s.Hits))
	give(to, misses, prometheus.CounterValue, float64(s.Misses))
	give(to, limit, prometheus.GaugeValue, float64(s.Limit))
	give(to, backupTime, prometheus.GaugeValue, float64(s.Backup))
	for i, kind := range resp.Kinds {
		giveTook(to, &s.Took[i], kind)
	}
}

func giveTook(to chan<- prometheus.Metric, t *resp.Took, kind string) {
	buckets, n := map[float64]uint64{}, uint64(0)
	for i, calls := range t.Calls {
		n += uint64(calls)
		if i >= 5 && i <= 24 { // 32 µs to 17 s
			buckets[float64(int64(1)<<i)/1e6] = n
		}
	}
	to <- prometheus.MustNewConstHistogram(took, n, float64(t.Micros)/1e6, buckets, kind)
}
