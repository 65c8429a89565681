package lograte

import (
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

const (
	// burst is the number of lines per cause that may be written at once.
	burst = 5
	// refill is the time after which one more line may be written.
	refill = time.Minute
	// refillDebug replaces refill for debug lines, which are opt-in and concern single keys.
	refillDebug = 50 * time.Millisecond
)

// Limit returns a logger that writes a burst of five lines per cause, and then one per minute (a token
// bucket). The field left_out counts the lines suppressed since the previous one. A cause is the level, the
// message and the server field. For lines from Printf, the format string replaces the message.
func Limit(log *zap.Logger) *zap.Logger {
	if _, isLimited := log.Core().(*core); isLimited {
		return log
	}
	l := &limiter{causes: map[cause]*bucket{}}
	return log.WithOptions(zap.WrapCore(func(c zapcore.Core) zapcore.Core { return &core{c, l} }))
}

// Printf returns a function that logs formatted warnings.
func Printf(log *zap.Logger) func(format string, args ...any) {
	return func(format string, args ...any) {
		log.Warn(fmt.Sprintf(format, args...), Cause(format))
	}
}

// Cause returns a field that replaces the message in a line's cause. There must be few such texts.
func Cause(text string) zap.Field {
	return zap.Field{Key: formatKey, Type: zapcore.SkipType, String: text}
}

const (
	serverKey = "server"
	formatKey = "format" // never written to the log
)

// cause is the key by which lines are rate limited. There are few causes, because messages and formats are
// constants.
type cause struct {
	level  zapcore.Level
	text   string
	server int64
}

func causeOf(e *zapcore.Entry, fields []zapcore.Field) cause {
	c := cause{e.Level, e.Message, -1}
	for i := range fields {
		switch f := &fields[i]; f.Key {
		case serverKey:
			c.server = f.Integer
		case formatKey:
			c.text = f.String
		}
	}
	return c
}

// bucket is the token bucket of one cause.
type bucket struct {
	spentUntil time.Time // each written line advances this by the refill time
	suppressed int
}

type limiter struct {
	sync.Mutex
	causes map[cause]*bucket
}

// allow reports whether a line may be written at the given time, and how many were suppressed before it.
func (l *limiter) allow(c cause, at time.Time) (ok bool, suppressed int) {
	each := refill
	if c.level == zapcore.DebugLevel {
		each = refillDebug
	}
	l.Lock()
	defer l.Unlock()
	s := l.causes[c]
	if s == nil {
		s = new(bucket)
		l.causes[c] = s
	}
	if oldest := at.Add(-burst * each); s.spentUntil.Before(oldest) {
		s.spentUntil = oldest
	}
	if s.spentUntil.Add(each).After(at) {
		s.suppressed++
		return false, 0
	}
	suppressed, s.suppressed = s.suppressed, 0
	s.spentUntil = s.spentUntil.Add(each)
	return true, suppressed
}

// core applies the limit in Write, where the fields are known.
type core struct {
	zapcore.Core
	limiter *limiter
}

func (c *core) With(fields []zapcore.Field) zapcore.Core {
	return &core{c.Core.With(fields), c.limiter}
}

func (c *core) Check(e zapcore.Entry, to *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if c.Enabled(e.Level) {
		return to.AddCore(e, c)
	}
	return to
}

func (c *core) Write(e zapcore.Entry, fields []zapcore.Field) error {
	ok, suppressed := c.limiter.allow(causeOf(&e, fields), e.Time)
	if !ok {
		return nil
	}
	if suppressed > 0 {
		fields = append(fields[:len(fields):len(fields)], zap.Int("left_out", suppressed))
	}
	c.Core.Check(e, nil).Write(fields...)
	return nil
}
