package router

import (
	"fmt"
	"strconv"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/distributedstorage/ds/internal/coord/sessions"
	"github.com/distributedstorage/ds/internal/coord/step"
	"github.com/distributedstorage/ds/internal/kv/wire"
)

// eventSpec defines the metric and the log line for one kind of core event. Every event is counted. Per-key
// events are logged at debug level, since there may be millions.
type eventSpec struct {
	metric, help string
	level        zapcore.Level
	message      string
	fields       logFields
}

// logFields lists the functions that extract log fields from an event.
type logFields []func(*step.Event) zap.Field

func serverField(e *step.Event) zap.Field    { return zap.Uint16("server", uint16(e.Server)) }
func dbField(e *step.Event) zap.Field        { return zap.Uint16("database", uint16(e.DB)) }
func partitionField(e *step.Event) zap.Field { return zap.Uint16("partition", uint16(e.Partition)) }
func versionField(e *step.Event) zap.Field   { return zap.Stringer("version", e.Version) }
func fencingField(e *step.Event) zap.Field   { return zap.Stringer("reason", sessions.Fenced(e.N)) }
func refusalField(e *step.Event) zap.Field {
	return zap.String("reason", wire.RefusalText(wire.Refusal(e.N)))
}
func slowField(e *step.Event) zap.Field {
	if e.N == 0 {
		return zap.String("reason", "it misses deadlines")
	}
	return zap.String("reason", fmt.Sprintf("its answers take %d ms, far longer than those of others", e.N))
}
func hintsField(e *step.Event) zap.Field      { return zap.Int64("owed_entries", e.N) }
func entriesField(e *step.Event) zap.Field    { return zap.Int64("entries", e.N) }
func partitionsField(e *step.Event) zap.Field { return zap.Int64("partitions", e.N) }
func valuesField(e *step.Event) zap.Field     { return zap.Int64("values", e.N) }
func epochField(e *step.Event) zap.Field      { return zap.Int64("epoch", e.N) }

func durationField(e *step.Event) zap.Field {
	return zap.Duration("duration", time.Duration(e.N)*time.Millisecond)
}

var eventSpecs = [...]eventSpec{
	step.EventServerReady:       {"sessions", "Sessions that servers began.", zap.InfoLevel, "server has a session", logFields{serverField, hintsField}},
	step.EventServerDown:        {"server_away", "A server went away.", zap.InfoLevel, "server is away", logFields{serverField}},
	step.EventServerInSync:      {"server_in_sync", "A server came in sync.", zap.InfoLevel, "server is in sync", logFields{serverField}},
	step.EventServerBehind:      {"server_behind", "A server fell behind.", zap.InfoLevel, "server is behind", logFields{serverField}},
	step.EventServerRefused:     {"refused", "Sessions that were refused.", zap.WarnLevel, "a session was refused", logFields{serverField, refusalField}},
	step.EventServerWiped:       {"wiped", "Servers that came back with another store id.", zap.WarnLevel, "server was wiped: it is owed everything", logFields{serverField}},
	step.EventServerRolledBack:  {"rolled_back", "Servers that came back with an older volume.", zap.WarnLevel, "server was rolled back: it is owed everything", logFields{serverField}},
	step.EventHinted:            {"owed", "Writes that became owed to a server.", zap.DebugLevel, "write is owed", logFields{serverField, dbField}},
	step.EventBuffered:          {"buffered", "Writes that no server took.", zap.DebugLevel, "write is buffered", logFields{dbField}},
	step.EventEarlyCorrection:   {"early_corrections", "Records that a server was owed and now has, by early correction or the sweep.", zap.DebugLevel, "owed write was paid", logFields{serverField, dbField}},
	step.EventLateCorrection:    {"late_corrections", "Newer records that a read or the sweep wrote to a copy that lacked them, or early correction to one that was not owed them.", zap.DebugLevel, "late correction", logFields{serverField, dbField}},
	step.EventFilled:            {"fillings", "Pages of records sent to servers that lacked most of a partition, such as one with a new disk.", zap.DebugLevel, "a server was sent a page of records", logFields{serverField, partitionField}},
	step.EventLost:              {"lost", "Acknowledged writes that no copy has any more.", zap.WarnLevel, "an owed record is lost", logFields{dbField, versionField}},
	step.EventCleanLost:         {"clean_lost", "Partitions lost their only copy without a dirty mark.", zap.ErrorLevel, "the only clean copy of partitions is gone: what no other copy holds is lost", logFields{serverField, partitionsField}},
	step.EventCollapsed:         {"collapses", "Partitions whose owed entries became dirty marks.", zap.InfoLevel, "owed entries became dirty marks", logFields{partitionField, entriesField}},
	step.EventDirty:             {"dirty", "Partitions of a server became dirty.", zap.WarnLevel, "partitions of a server are dirty", logFields{serverField, partitionsField}},
	step.EventClean:             {"clean", "Dirty marks that were cleared.", zap.DebugLevel, "partition is clean again", logFields{serverField, partitionField}},
	step.EventSweepDifference:   {"sweep_differences", "Partitions whose copies differed, what is owed included.", zap.DebugLevel, "copies of a partition differ", logFields{partitionField}},
	step.EventConverged:         {"converged", "The store converged.", zap.InfoLevel, "the store has converged", nil},
	step.EventDiverged:          {"diverged", "The store was converged no more.", zap.InfoLevel, "the store is not converged", nil},
	step.EventFlush:             {"flushes", "Databases that were emptied.", zap.InfoLevel, "database was flushed", logFields{dbField, versionField}},
	step.EventCorruptRecord:     {"rotten", "Damaged records that servers found.", zap.WarnLevel, "server holds a damaged record", logFields{serverField, dbField}},
	step.EventCorruptRow:        {"rotten_rows", "Damaged records that the journal held.", zap.WarnLevel, "the journal holds a damaged record: another copy is used if there is one", logFields{dbField}},
	step.EventJournalFailed:     {"journal_failures", "The journal could not be written or synced.", zap.ErrorLevel, "the journal failed", nil},
	step.EventServerSlow:        {"server_slow", "A server became slow and is not waited for.", zap.WarnLevel, "server is slow", logFields{serverField, slowField}},
	step.EventServerRecovered:   {"server_keeps_up", "A slow server kept up again.", zap.InfoLevel, "server keeps up again", logFields{serverField}},
	step.EventServerFull:        {"server_out_of_room", "A server had no room for new records any more.", zap.WarnLevel, "server has no room for new records: they are owed to it while another copy takes them", logFields{serverField}},
	step.EventServerHasCapacity: {"server_has_room", "A full server had room again.", zap.InfoLevel, "server has room again", logFields{serverField}},
	step.EventPause:             {"pauses", "The router itself stood still, as in a paused virtual machine.", zap.WarnLevel, "the router stood still", logFields{durationField}},
	step.EventClockLeap:         {"clock_leaps", "The wall clock was set by a second or more; keys expire as before.", zap.WarnLevel, "the wall clock was set: what is to expire goes on as before", logFields{durationField}},
	step.EventFenced:            {"unfit", "A server showed that this router must not serve.", zap.ErrorLevel, "the router must not serve", logFields{serverField, fencingField}},
	step.EventAdopted:           {"adopted", "Adoptions of the servers of a lost or older journal.", zap.WarnLevel, "the servers of another journal were adopted: what only that one held (buffered writes) is lost; remove --adopt", logFields{epochField}},
	step.EventResized:           {"resizes", "Times that all copies were where an operator wanted them.", zap.InfoLevel, "all copies are where they are to be", nil},
	step.EventNothingToAdopt:    {"nothing_to_adopt", "Starts with --adopt that found nothing to adopt.", zap.WarnLevel, "nothing needs adopting: remove --adopt", nil},
	step.EventScrubbed:          {"scrub_passes", "Scrub passes that verified every copy.", zap.InfoLevel, "a scrub pass is complete", logFields{valuesField}},
	step.EventUnrepaired:        {"repair_failures", "Times that corrupt values could not be repaired, in a scrub or before a copy is dropped.", zap.ErrorLevel, "server has corrupt values that could not be repaired: its log names the keys", logFields{serverField, partitionField, valuesField}},
}

// observe turns a core event into a metric, a log line and an entry on the ops page. No other code does.
func (r *Router) observe(e *step.Event) {
	r.metrics.events[e.Kind].Inc()
	if r.cfg.Leadership != nil && e.Kind == step.EventFenced && sessions.Fenced(e.N) == sessions.FencedReplaced {
		r.fail(ErrReplaced)
	}
	if (e.Kind == step.EventLateCorrection || e.Kind == step.EventEarlyCorrection || e.Kind == step.EventFilled) && e.N > 0 {
		r.metrics.repaired.WithLabelValues(strconv.Itoa(int(e.Server))).Add(float64(e.N))
	}
	spec := &eventSpecs[e.Kind]
	if spec.level >= zap.InfoLevel {
		r.history.recordEvent(r.clock.wallMillis(time.Now()), e)
	}
	entry := r.log.Check(spec.level, spec.message)
	if entry == nil {
		return
	}
	fields := make([]zap.Field, len(spec.fields))
	for i, field := range spec.fields {
		fields[i] = field(e)
	}
	entry.Write(fields...)
}
