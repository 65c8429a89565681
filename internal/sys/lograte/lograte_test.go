package lograte

import (
	"errors"
	"slices"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"
)

// clock is a manually advanced clock.
type clock struct{ now time.Time }

func (c *clock) Now() time.Time                     { return c.now }
func (*clock) NewTicker(time.Duration) *time.Ticker { panic("not used") }

// A persistent fault logs a burst, then one line per minute, and every suppressed line is counted.
func TestPersistentFault(t *testing.T) {
	const each, tries = 50 * time.Millisecond, 12_000 // ten minutes
	to, seen := observer.New(zapcore.InfoLevel)
	c := &clock{now: time.Now()}
	log := Limit(zap.New(to, zap.WithClock(c)))
	for range tries {
		log.With(zap.Int("link", 7)).Warn("no room", zap.Error(errors.New("disk")))
		c.now = c.now.Add(each)
	}
	lines := seen.All()
	if len(lines) < burst+9 || len(lines) > burst+10 {
		t.Errorf("%d lines", len(lines))
	}
	counted := len(lines)
	for _, line := range lines {
		n, _ := line.ContextMap()["left_out"].(int64)
		counted += int(n)
	}
	if counted < tries-int(refill/each) {
		t.Errorf("the lines account for %d", counted)
	}
}

// Different servers and different messages are limited independently.
func TestCauses(t *testing.T) {
	to, seen := observer.New(zapcore.InfoLevel)
	log := Limit(zap.New(to))
	printf := Printf(log)
	for i := range 100 {
		for server := range uint16(3) {
			log.Info("refused", zap.Uint16("server", server))
		}
		printf("file %d is damaged", i)
		printf("file %d is slow", i)
		log.Debug("nobody wants to know")
	}
	if n := seen.Len(); n != 5*burst {
		t.Errorf("%d lines", n)
	}
	if n := seen.FilterMessage("file 0 is damaged").Len(); n != 1 {
		t.Errorf("the first is written %d times", n)
	}
}

// A router of a raft group passes its limited logger to each of its cores.
func TestLimitAppliesOnce(t *testing.T) {
	to, seen := observer.New(zapcore.InfoLevel)
	c := &clock{now: time.Now()}
	log := Limit(zap.New(to, zap.WithClock(c)))
	inner := Limit(log)
	for range burst + 1 {
		log.Warn("paused")
		inner.Warn("paused")
	}
	c.now = c.now.Add(refill)
	inner.Warn("paused")
	want := []zap.Field{zap.Int("left_out", burst+2)}
	if got := seen.All()[burst].Context; !slices.Equal(got, want) {
		t.Errorf("the line has the fields %v", got)
	}
}
