package volume

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/distributedstorage/ds/internal/coord/status"
	"github.com/distributedstorage/ds/internal/frontend/resp"
	"github.com/distributedstorage/ds/internal/frontend/respserver"
	"github.com/distributedstorage/ds/internal/ops/config"
	"github.com/distributedstorage/ds/internal/ops/health"
	"github.com/distributedstorage/ds/internal/router/children"
	"github.com/distributedstorage/ds/internal/sys/cadence"
)

const (
	// idleInterval replaces tickInterval while no client writes.
	tickInterval, idleInterval = 250 * time.Millisecond, time.Second
	// recordInterval is how often the record is renewed while clients write.
	recordInterval = time.Minute
)

// Keeper writes Redis' files while the store runs, and when it stops. It implements respserver.DumpKeeper.
type Keeper struct {
	settings *config.Standalone
	log      *zap.Logger
	stop     *stopRequest // nil unless the stop is clean

	// Adopt sets these.
	layout
	start    *State
	findLoss func() status.Loss

	// Begin sets these.
	env          *environment
	externalDump bool
	stopTicks    func()

	// files is held while a dump is written, and guards the fields below it.
	files          sync.Mutex
	record         record
	seen           attributes // of the dump in the record
	waiting        attributes // of the latest dump that has waited for an import
	dumped         snapshot   // of that dump; zero if it is from an earlier run
	recordedWrites int64      // respserver.Changes.Writes as of record.StoreKeys
	hasMarker      bool       // the store has taken over the append-only files
	uncopied       checksum   // of a dump of the store that is newer than the append-only file
	rewritten      time.Time  // the end of the latest rewrite that a client has requested; zero if that has failed
	mayHaveLogDir  bool       // the store's append-only file may be in Redis 7's directory too
	logSchedule    schedule   // of the automatic rewrites
	logged         int64      // like mu.saved, for the append-only file

	mu struct {
		sync.Mutex
		schedule
		saved     int64 // respserver.Changes.Writes as of the dump; less than 0 if it lacks earlier writes too
		automatic resp.KeptDump
		rewrites  rewrites
		saving    bool                    // SAVE or BGSAVE is in progress
		interrupt context.CancelCauseFunc // ends the current tick
	}
}

// NewKeeper returns a Keeper. Call Adopt before the router starts, and Close after it has stopped.
func NewKeeper(settings *config.Standalone, log *zap.Logger) *Keeper {
	k := &Keeper{settings: settings, log: log, stopTicks: func() {}}
	k.mu.interrupt = func(error) {}
	return k
}

// Adopt sets the state in which the store takes over the volume, and the source of its known losses.
func (k *Keeper) Adopt(start *State, findLoss func() status.Loss) {
	k.layout, k.start, k.findLoss = start.layout, start, findLoss
}

// Begin takes over Redis' files, and starts to follow the save rules.
func (k *Keeper) Begin(port *respserver.Server) {
	k.takeOverFiles(newEnvironment(k.settings, port, k.findLoss))
	ctx, cancel := context.WithCancelCause(context.Background())
	var ticking sync.WaitGroup
	ticking.Go(func() { k.runTicks(ctx) })
	k.stopTicks = func() {
		cancel(children.ErrGaveWay)
		ticking.Wait()
	}
}

// takeOverFiles returns no error, because a full disk must not prevent the start.
func (k *Keeper) takeOverFiles(env *environment) {
	k.env, k.externalDump = env, k.fs.isExternal(k.dump)
	k.record, k.seen = k.start.nextRecord(), k.start.found.dump.attributes
	k.record.Run = k.identifyRun()
	k.start.logIgnoredFiles(k.log)
	if k.externalDump {
		k.log.Warn("the dump is mounted or a link, so save rules and a stop leave it alone", zap.String("file", k.dump))
	}
	k.syncForeignFile(k.dump)
	if err := k.keepOriginalDump(); err != nil {
		k.log.Error("the dump that the start has found can't be kept yet", zap.Error(err))
	}
	if env.readSettings().AppendOnly || k.record.Log != "" {
		k.takeOverLog()
	}
	_ = k.fs.RemoveAll(k.scratch) // of a dump that was killed
	k.record.Imported = false
	k.renewRecord()
	isDumpComplete := isComplete(k.start.record, k.start.found, k.start.found.dump)
	if isDumpComplete && k.record.Log == markerSum {
		k.uncopied = k.record.Dump
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	k.mu.savedAt, k.mu.rewrites.served = time.Now(), k.countRequestsLocked()
	if k.start.hasStore && !isDumpComplete {
		k.mu.saved = -1
	}
	k.logSchedule.savedAt, k.logged, k.mayHaveLogDir = k.mu.savedAt, k.mu.saved, true
}

func (k *Keeper) renewRecord() {
	k.record.Time = time.Now().Unix()
	if err := k.writeRecord(k.data, k.record); err != nil {
		k.log.Warn("the record of Redis' files can't be written", zap.Error(err))
	}
}

func (k *Keeper) runTicks(ctx context.Context) {
	for interval := tickInterval; ; {
		writes := k.env.countChanges().Writes
		select {
		case <-ctx.Done():
			return
		case <-cadence.After(interval):
		}
		k.tick(ctx)
		interval = tickInterval
		if k.env.countChanges().Writes == writes {
			interval = idleInterval
		}
	}
}

// tick writes the files that are due.
func (k *Keeper) tick(ctx context.Context) {
	ctx, interrupt := context.WithCancelCause(ctx)
	defer interrupt(nil)
	k.files.Lock()
	defer k.files.Unlock()
	k.mu.Lock()
	k.mu.interrupt = interrupt
	k.mu.Unlock()
	dumpWaits := k.checkWaitingDump()
	k.observe(!dumpWaits)
	k.releaseRewriteIfShort()
	k.serveRewrites(ctx)
	k.expireLogDir()
	k.followDump(ctx)
	if !k.externalDump && !dumpWaits {
		k.followSaveRules(ctx)
	}
}

func (k *Keeper) followSaveRules(ctx context.Context) {
	began, rules := time.Now(), k.env.readSettings().SaveRules
	if k.env.isLoading() {
		rules = nil // a dump would fail, and raise an alert
	}
	k.mu.Lock()
	k.mu.applyRules(began, rules, k.countUnsavedLocked())
	starts := k.mu.mayStart(began) && !k.mu.saving
	k.mu.Unlock()
	if !starts {
		return
	}

	err := k.replaceDump(ctx, false)
	k.followDump(ctx)
	k.mu.Lock()
	defer k.mu.Unlock()
	if err != nil && !errors.Is(err, children.ErrGaveWay) {
		k.mu.automatic.Failures++
	}
	switch {
	case err == nil:
		k.mu.automatic.Count++
		k.mu.automatic.Time = began.Unix() - 1 // a BGSAVE in the same second must still change LASTSAVE
	case errors.Is(err, children.ErrGaveWay):
		err = k.mu.failure
	case k.mu.failure == nil || k.mu.failure.Error() != err.Error():
		k.log.Error("the dump of a save rule has failed; the previous one stays", zap.String("file", k.dump), zap.Error(err))
	}
	k.mu.recordAttempt(began, time.Now(), err)
}

// observeVolume records a dump that another program has written or removed, and the state of the store.
func (k *Keeper) observeVolume() { k.observe(true) }

// observe is like observeVolume, but can leave out the dump.
func (k *Keeper) observe(includesDump bool) {
	r, now, keys := &k.record, time.Now(), k.env.countKeys()
	found := k.fs.readAttributes(k.dump)
	isDumpNew := includesDump && found != k.seen
	if isDumpNew {
		k.observeDump(found)
	}
	lossTime := k.env.findLossTime()
	isPrecious := r.Precious || k.hasLostKeys()
	isLossNew := lossTime > r.LossTime || isPrecious != r.Precious
	r.LossTime, r.Precious = max(r.LossTime, lossTime), isPrecious
	age := now.Sub(time.Unix(r.Time, 0))
	isSizeNew := keys > 2*r.StoreKeys || 2*keys < r.StoreKeys && age > health.MaxWarmUpSeconds*time.Second
	writes := k.env.countChanges().Writes
	isOutdated := age > recordInterval && (writes != k.recordedWrites || keys != r.StoreKeys)
	if isSizeNew || isOutdated {
		r.StoreKeys, k.recordedWrites = keys, writes
	}
	if isDumpNew || isLossNew || isSizeNew || isOutdated {
		r.UnseenFrom = max(r.UnseenFrom, now.Add(-recordInterval).Unix())
		k.renewRecord()
	}
}

func (k *Keeper) observeDump(found attributes) {
	k.syncForeignFile(k.dump)
	previous := k.record.Dump
	k.seen = found
	k.record.setDump(k.sumFiles(k.dump), found)
	if k.record.Dump == previous {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.mu.saved = min(k.mu.saved, k.env.countChanges().Writes-1) // it may lack anything
}

func (k *Keeper) countUnsavedLocked() int64 { return k.env.countChanges().Writes - k.mu.saved }

// DescribeDump returns the fields of INFO. If BGSAVE writes elsewhere, only failures count as its own.
func (k *Keeper) DescribeDump() (d resp.KeptDump) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.env.sharesDump {
		d = k.mu.automatic
	}
	d.Failed, d.Failures = k.mu.failure != nil, k.mu.automatic.Failures
	d.Unsaved = k.countUnsavedLocked()
	return d
}

// AddProblems warns of an overdue dump. Only the log has the text of a failure, since it may name keys.
func (k *Keeper) AddProblems(rep *health.Report) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.mu.isOverdue(time.Now()) {
		return
	}
	cause := "After a slow dump, the next one waits for up to 15 minutes."
	switch {
	case errors.Is(k.mu.failure, children.ErrNoRoom):
		cause = "The disk has too little free space for a dump."
	case errors.Is(k.mu.failure, children.ErrNoMemory):
		cause = "The container has too little free memory for a dump."
	case k.mu.failure != nil:
		cause = "The last attempt has failed: see the log."
	}
	rep.Warn(health.CodeDumpOverdue, "The dump is overdue", "The store has every write, but a copy of "+
		k.settings.Redis.Dump+" lacks "+health.Count(k.countUnsavedLocked(), "change")+". "+cause)
}
