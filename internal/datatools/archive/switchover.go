package archive

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/distributedstorage/ds/internal/datatools/objectstore"
	"github.com/distributedstorage/ds/internal/datatools/respclient"
	"github.com/distributedstorage/ds/internal/ops/health"
)

// progressTimeout is how long a command retries without progress, for example during a restart of the router.
const progressTimeout = 30 * time.Second

// Refusal is the reason why a store may not change its role.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// Control changes the role of one store. After an error or a kill, the same call completes the change.
type Control struct {
	Router  respclient.Endpoint
	Timeout time.Duration // how long a router may be silent
	// OpenStore returns the archive's storage, for the location that the router reports. That is "" if it has none.
	OpenStore func(location string) (objectstore.Store, error)
	// Waiting is called repeatedly while a command waits.
	Waiting func(reason string)
}

// RoleLoading is the role of a standby that serves no reads. The others are those of health.Role.
const RoleLoading = "loading"

// SiteStatus describes a store's role. Times are in Unix milliseconds.
type SiteStatus struct {
	Role string `json:"role"`
	// Point is the restore point that a standby has, or that a promotion has reached.
	Point     int64  `json:"point,omitempty"`
	LagMillis int64  `json:"lag_ms,omitempty"` // the age of a standby's point
	Archive   string `json:"archive,omitempty"`
	Released  bool   `json:"released,omitempty"`
	Error     string `json:"error,omitempty"` // why a standby does not advance

	// These describe a promotion.
	Forced   bool `json:"forced,omitempty"`   // the former primary may have had writes after Point
	Unfenced bool `json:"unfenced,omitempty"` // the archive does not know of it

	Warnings []string `json:"warnings,omitempty"`
}

// Start makes the store a standby. Unless discard is set, it must have no keys that the archive lacks. With wait,
// Start returns once the standby has a restore point of the present primary.
func (c *Control) Start(ctx context.Context, discard, wait bool) (SiteStatus, error) {
	o, err := c.run(ctx, &startPlan{discard: discard, wait: wait}, needs{archiver: true, keys: !discard})
	if err != nil {
		return SiteStatus{}, err
	}
	status := o.describe()
	status.Warnings = o.settings.ListLacking(o.newest.Settings)
	return status, nil
}

// Demote ends the primary's writes, and releases the archive once that has all of them.
func (c *Control) Demote(ctx context.Context) (SiteStatus, error) {
	o, err := c.run(ctx, new(demotionPlan), needs{archiver: true})
	if err != nil {
		return SiteStatus{}, err
	}
	return o.describe(), nil
}

// Promote makes a standby the primary, or undoes a demotion. Unless force is set, the archive must be reachable,
// and a standby's primary must have released it.
func (c *Control) Promote(ctx context.Context, force bool) (SiteStatus, error) {
	p := &promotionPlan{force: force}
	o, err := c.run(ctx, p, needs{archiver: true})
	if err != nil {
		return SiteStatus{}, err
	}
	status := o.describe()
	status.Point = o.point.At
	status.Unfenced = o.newest == nil || o.newest.findOwner() != o.store
	status.Forced = o.abandoned == o.report.Location || !status.Unfenced && o.point.Segment != 0 && o.newest.Handover.Forced
	if p.first != nil {
		status.Warnings = o.settings.ListLacking(p.first.Settings)
	}
	return status, nil
}

// TakeOver lets a restore make the store the archive's owner. Call Check, Release and Complete in this order, and
// restore the point that Release returns before Complete.
type TakeOver struct {
	control *Control
	plan    takeOverPlan
}

// NewTakeOver prepares a take-over. allowKeys allows a store that is not empty.
func (c *Control) NewTakeOver(allowKeys bool) *TakeOver {
	return &TakeOver{control: c, plan: takeOverPlan{allowKeys: allowKeys}}
}

// Check returns an error if the store can't take the archive over. It changes nothing.
func (t *TakeOver) Check(ctx context.Context) error {
	_, err := t.runStage(ctx, takeOverCheck)
	return err
}

// Release fences the owner, and returns its last restore point.
func (t *TakeOver) Release(ctx context.Context) (Mark, error) {
	o, err := t.runStage(ctx, takeOverRelease)
	if err != nil {
		return Mark{}, err
	}
	return o.newest.Point, nil
}

// Complete makes the store the owner, and returns warnings about its settings.
func (t *TakeOver) Complete(ctx context.Context) (warnings []string, err error) {
	o, err := t.runStage(ctx, takeOverAppoint)
	if err != nil {
		return nil, err
	}
	if o.report.Failed {
		t.control.clearFailure(ctx, o.report.Location)
	}
	return o.settings.ListLacking(t.plan.release.Settings), nil
}

// clearFailure tries to make the router restart an archiver that has refused the archive, before its pause has ended.
func (c *Control) clearFailure(ctx context.Context, location string) {
	conn, err := dial(ctx, c.Router, c.Timeout)
	if err == nil {
		_, _ = conn.Ask("DS", "ARCHIVE", "REPORT", health.Archive{Location: location}.Encode())
		_ = conn.Close()
	}
}

func (t *TakeOver) runStage(ctx context.Context, stage takeOverStage) (*observation, error) {
	t.plan.stage = stage
	return t.control.run(ctx, &t.plan, needs{keys: stage != takeOverAppoint})
}

// describe returns the parts of the status that all commands share.
func (o *observation) describe() SiteStatus {
	status := SiteStatus{Role: string(health.NameRole(o.role)), Archive: o.report.Location}
	if o.newest != nil {
		status.Released = o.newest.isReleased()
	}
	if o.role.Follows() {
		status.Point, status.Error = o.point.At, o.report.Error
	}
	if status.Point != 0 {
		status.LagMillis = max(0, o.now-status.Point)
	} else if o.role.Follows() {
		status.Role = RoleLoading
	}
	return status
}

// needs selects the parts of an observation that cost something.
type needs struct {
	archiver bool // refuse a store that has none
	keys     bool
}

// planRun is one run of a plan.
type planRun struct {
	*Control
	ctx   context.Context
	plan  plan
	needs needs

	site        *site // nil while there is no connection
	tail        tail
	began       time.Time
	outageBegan time.Time // zero while the archive is readable
}

// run makes a plan's moves, and returns its last observation.
func (c *Control) run(ctx context.Context, p plan, n needs) (*observation, error) {
	cmd := &planRun{Control: c, ctx: ctx, plan: p, needs: n, began: time.Now()}
	defer cmd.hangUp()
	if err := cmd.connect(); err != nil {
		return nil, err
	}
	progressAt := time.Now()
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
			progressAt = time.Now()
			continue
		case moveWait:
			progressAt = time.Now()
		}
		c.Waiting(m.reason)
		if time.Since(progressAt) > progressTimeout || respclient.Sleep(ctx, cmd.chooseInterval()) != nil {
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
	c.tail.store, err = c.OpenStore(o.report.Location)
	return err
}

func (c *planRun) dial() (err error) {
	if c.site != nil {
		return nil
	}
	c.site, err = dialSite(c.ctx, &Config{Router: c.Router, Timeout: c.Timeout})
	if hasCode(err, "ERR") {
		return fmt.Errorf("the store has no roles, which need a router of this release or a later one: %w", err)
	}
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
	o := &observation{elapsed: time.Since(c.began)}
	c.observeArchive(o)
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
	switch m.kind {
	case moveChange:
		return o, m, c.site.changeStanding(m.standing)
	case moveHandOver:
		return o, m, c.handOver(m.handover)
	case moveRefuse:
		if o.newest != nil && c.tail.poll(c.ctx, time.Now()) == nil && o.isOutdatedBy(c.tail.findNewest()) {
			return o, move{kind: moveWait, reason: errHandedOver.Error()}, nil
		}
	}
	return o, m, nil
}

func (c *planRun) handOver(next handover) error {
	ctx, cancel := context.WithTimeout(c.ctx, pollTimeout)
	defer cancel()
	return explainTimeout(c.tail.stored.handOver(ctx, next))
}

func (c *planRun) observeArchive(o *observation) {
	began := time.Now()
	o.archiveErr = c.tail.poll(c.ctx, began)
	if o.archiveErr == nil {
		o.newest, c.outageBegan = c.tail.findNewest(), time.Time{}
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
	o.standing, o.final = s.standing(), s.Final
	if o.settings, err = askSettings(s.Conn); err != nil {
		return err
	}
	replies, err := s.CallAll(new(respclient.Pipeline).Add("DS", "ARCHIVE", "STATUS").Add("TIME"))
	if err != nil {
		return err
	}
	o.now = parseTime(replies[1])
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
