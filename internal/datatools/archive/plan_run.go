package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/objectstore"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
)

// progressTimeout is how long a command retries without progress, for example during a restart of the router.
const progressTimeout = 30 * time.Second

// needs selects the parts of an observation that cost something.
type needs struct {
	archiver bool // refuse a store that has none
	keys     bool
	// boundedWaits is for a plan that goes on without the archive, and so must learn of any failure or stall.
	boundedWaits bool
}

// planRun is one run of a plan.
type planRun struct {
	*Control
	ctx   context.Context
	plan  plan
	needs needs

	site        *site // nil while there is no connection
	storage     *watchedStore
	tail        *tail
	began       time.Time
	progressAt  time.Time
	outageBegan time.Time // zero while the archive is readable

	writeErr         error // of the last handover
	writeOutageBegan time.Time
	gaveUp           bool // the store was promoted without the archive
}

// run makes a plan's moves, and returns its last observation.
func (c *Control) run(ctx context.Context, p plan, n needs) (*observation, error) {
	cmd := &planRun{Control: c, ctx: ctx, plan: p, needs: n, began: time.Now()}
	defer cmd.hangUp()
	if err := cmd.connect(); err != nil {
		return nil, err
	}
	cmd.progressAt = time.Now()
	for {
		o, m, err := cmd.step()
		switch {
		case err != nil && !isTemporary(err) && ctx.Err() == nil:
			return nil, err
		case err != nil:
			m = move{kind: moveRetry, reason: err.Error(), advice: "Run the command again"}
			cmd.hangUp()
		}
		switch m.kind {
		case moveFinish:
			return o, nil
		case moveRefuse:
			return nil, Refusal(m.explain())
		case moveFail:
			return nil, errors.New(m.explain())
		case moveChange, moveHandOver:
			cmd.progressAt = time.Now()
			continue
		case moveWait:
			cmd.progressAt = time.Now()
		}
		c.Waiting(m.reason)
		if time.Since(cmd.progressAt) > progressTimeout || respclient.Sleep(ctx, cmd.chooseInterval()) != nil {
			return nil, fmt.Errorf("gave up after %s: %s", time.Since(cmd.began).Round(time.Second), m.explain())
		}
	}
}

// isTemporary reports whether another step may succeed. A move also fails if its observation was out of date.
func isTemporary(err error) bool {
	return respclient.IsTransient(err) || objectstore.IsTransient(err) ||
		errors.Is(err, errStandingChanged) || errors.Is(err, objectstore.ErrExists)
}

// chooseInterval polls quickly for as long as a switchover takes.
func (c *planRun) chooseInterval() time.Duration {
	if time.Since(c.began) < switchoverPeriod {
		return switchoverInterval
	}
	return followInterval
}

// connect checks the store, and opens its archive's storage.
func (c *planRun) connect() (err error) {
	if err := c.dial(); err != nil {
		return err
	}
	var o observation
	if err := c.observeStore(&o); err != nil {
		return err
	}
	if c.needs.archiver && o.report.Location == "" {
		return Refusal("the store has no archive: start its routers with --archive (DS_ARCHIVE), the same at both sites")
	}
	store, err := c.OpenStore(o.report.Location)
	c.storage = &watchedStore{Store: store}
	c.tail = &tail{store: c.storage}
	return err
}

func (c *planRun) dial() (err error) {
	if c.site != nil {
		return nil
	}
	c.site, err = dialSite(c.ctx, &Config{Router: c.Router, Timeout: c.Timeout})
	return err
}

func (c *planRun) hangUp() {
	if c.site != nil {
		_ = c.site.Close()
		c.site = nil
	}
}

// step observes, and makes one move.
func (c *planRun) step() (*observation, move, error) {
	o := new(observation)
	c.observeArchive(o)
	o.elapsed = time.Since(c.began)
	if err := c.dial(); err != nil {
		return nil, move{}, err
	}
	if err := c.observeStore(o); err != nil {
		return nil, move{}, err
	}
	if err := c.observeKeys(o); err != nil {
		return nil, move{}, err
	}
	m := c.plan.chooseMove(o)
	if o.givesUpData(m) {
		m = c.confirmArchive(o, m)
	}
	switch m.kind {
	case moveChange:
		err := c.site.changeStanding(m.standing, o.newest)
		lacksArchive := o.archiveErr != nil || m.standing.abandoned != o.abandoned
		c.gaveUp = c.needs.boundedWaits && lacksArchive && err == nil
		return o, m, err
	case moveHandOver:
		err := c.handOver(m.handover)
		if c.needs.boundedWaits && c.writeErr != nil {
			return o, retryf("%v", err), nil
		}
		return o, m, err
	case moveRefuse:
		if o.newest != nil && c.poll() == nil && o.isOutdatedBy(c.tail.findNewest()) {
			return o, move{kind: moveWait, reason: errHandedOver.Error()}, nil
		}
	}
	return o, m, nil
}

// confirmArchive returns m if no handover has followed the observed header.
func (c *planRun) confirmArchive(o *observation, m move) move {
	if err := c.poll(); err != nil {
		return retryf("%v", err)
	}
	if o.isOutdatedBy(c.tail.findNewest()) {
		return move{kind: moveWait, reason: errHandedOver.Error()}
	}
	return m
}

// errSegmentTaken is a transient failure of a handover. A slow site may meet it each time.
var errSegmentTaken = fmt.Errorf("%w: another site's segment has arrived before the handover", objectstore.ErrUnavailable)

// handOver gives a second attempt more time, since the storage may be slow.
func (c *planRun) handOver(next handover) error {
	limit := stallLimit - pollTimeout
	if c.writeErr == nil {
		limit, c.writeOutageBegan = pollTimeout, time.Now()
	}
	ctx, cancel := context.WithTimeout(c.ctx, limit)
	defer cancel()
	end := &Archive{store: c.storage, newest: c.tail.findNewest()}
	err := callUntilDone(ctx, func() error { return end.handOver(ctx, next) })
	if c.writeErr = explainTimeout(err); errors.Is(err, objectstore.ErrExists) {
		c.writeErr = errSegmentTaken
		return err
	}
	return c.writeErr
}

// callUntilDone does not wait for a call that ignores its context, as one to a directory may.
func callUntilDone(ctx context.Context, call func() error) error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// poll reads the archive to its end. With boundedWaits, it gives up a storage that has stalled.
func (c *planRun) poll() error {
	t := c.tail
	if !c.needs.boundedWaits {
		return t.poll(c.ctx, time.Now())
	}
	ctx, cancel := context.WithCancelCause(c.ctx)
	defer cancel(nil)
	go func() {
		for respclient.Sleep(ctx, followInterval) == nil {
			if c.storage.measureStall() >= stallLimit {
				cancel(errSilent)
			}
		}
	}()
	err := callUntilDone(ctx, func() error { return t.poll(ctx, time.Now()) })
	if ctx.Err() != nil {
		c.tail = &tail{store: c.storage} // the call may still use the old one
		return context.Cause(ctx)
	}
	return err
}

func (c *planRun) observeArchive(o *observation) {
	if c.gaveUp {
		o.archiveErr = objectstore.ErrUnavailable
		return
	}
	began := time.Now()
	o.archiveErr = c.poll()
	o.reachesStorage = c.storage.hasResponded()
	if c.needs.boundedWaits && c.writeErr != nil {
		o.writeErr, o.writeOutage = c.writeErr, time.Since(c.writeOutageBegan)
	}
	if o.archiveErr == nil {
		o.newest, c.outageBegan = c.tail.findNewest(), time.Time{}
		c.progressAt = c.progressAt.Add(time.Since(began)) // a slow storage is no failure
		return
	}
	if c.outageBegan.IsZero() {
		c.outageBegan = began
	}
	o.outage = time.Since(c.outageBegan)
}

func (c *planRun) observeStore(o *observation) (err error) {
	s := c.site
	if err := s.ask(); err != nil {
		return err
	}
	o.standing, o.final, o.suspects = s.standing(), s.Final, s.Suspects
	if o.settings, err = askSettings(s.Conn); err != nil {
		return err
	}
	replies, err := s.CallAll(new(respclient.Pipeline).Add("DS", "ARCHIVE", "STATUS").Add("TIME"))
	if err != nil {
		return err
	}
	now, _ := respclient.ParseTime(replies[1]) // CallAll has reported a refusal
	o.now = now.UnixMilli()
	if replies[0].IsNull() {
		return nil
	}
	return json.Unmarshal([]byte(replies[0].Text), &o.report)
}

func (c *planRun) observeKeys(o *observation) error {
	if !c.needs.keys || o.role.Follows() {
		return nil
	}
	databases, _, err := c.site.CountDatabases() // with --cluster, clients have only one
	if err != nil {
		return err
	}
	db, _, err := c.site.FindAnyKey(databases)
	o.hasKeys = db >= 0
	return err
}
