package lograte

import (
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

const (
	// burst is how many lines of one cause are written at once.
	burst = 5
	// refill is the time until one more may be written.
	refill = time.Minute
	// refillDebug is the same for what is said of single keys, to those who ask for it.
	refillDebug = 50 * time.Millisecond
)

// Limit makes a log write five lines of one cause, then one a minute as long as it goes on. The
// field left_out counts the lines that were not written before this one. The cause is the message,
// together with the server that the line is about. For a line of Printf it is the format.
func Limit(log *zap.Logger) *zap.Logger {
	l := &limiter{causes: map[cause]*state{}}
	return log.WithOptions(zap.WrapCore(func(c zapcore.Core) zapcore.Core { return &core{c, l} }))
}

// Printf logs warnings that are made from a format.
func Printf(log *zap.Logger) func(format string, args ...any) {
	return func(format string, args ...any) {
		log.Warn(fmt.Sprintf(format, args...), zap.Field{Key: formatKey, Type: zapcore.SkipType, String: format})
	}
}

const (
	serverKey = "server"
	formatKey = "format" // never shown
)

// cause is what lines have in common that are counted together. There are few: messages and formats
// are constant.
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

// state is that of a cause.
type state struct {
	paid    time.Time // up to when the lines that were written have used up the time
	leftOut int
}

type limiter struct {
	sync.Mutex
	causes map[cause]*state
}

// admits tells whether a line may be written at that time, and how many were left out before it.
func (l *limiter) admits(c cause, at time.Time) (ok bool, leftOut int) {
	each := refill
	if c.level == zapcore.DebugLevel {
		each = refillDebug
	}
	l.Lock()
	defer l.Unlock()
	s := l.causes[c]
	if s == nil {
		s = new(state)
		l.causes[c] = s
	}
	if oldest := at.Add(-burst * each); s.paid.Before(oldest) {
		s.paid = oldest
	}
	if s.paid.Add(each).After(at) {
		s.leftOut++
		return false, 0
	}
	leftOut, s.leftOut = s.leftOut, 0
	s.paid = s.paid.Add(each)
	return true, leftOut
}

// core decides when a line is written: its fields are known then.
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
	ok, leftOut := c.limiter.admits(causeOf(&e, fields), e.Time)
	if !ok {
		return nil
	}
	if leftOut > 0 {
		fields = append(fields[:len(fields):len(fields)], zap.Int("left_out", leftOut))
	}
	c.Core.Check(e, nil).Write(fields...)
	return nil
}
