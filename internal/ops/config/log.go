package config

import (
	"os"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// Log is how a program logs.
type Log struct {
	Console bool
	Level   zapcore.Level
}

func (l *logFlags) read(f *faults) Log {
	console := f.choice("log", l.Log, "json", "console") == "console"
	level := f.choice("log-level", l.LogLevel, "debug", "info", "warn", "error")
	parsed, _ := zapcore.ParseLevel(level) // a fault was noted if it is none
	return Log{Console: console, Level: parsed}
}

// Logger writes to standard error: one JSON object a line, or text for people.
func (l Log) Logger() *zap.Logger {
	encoding := zap.NewProductionEncoderConfig()
	encoding.EncodeTime, encoding.EncodeDuration = zapcore.ISO8601TimeEncoder, zapcore.StringDurationEncoder
	encoder := zapcore.NewJSONEncoder(encoding)
	if l.Console {
		encoding.EncodeLevel = zapcore.CapitalLevelEncoder
		encoder = zapcore.NewConsoleEncoder(encoding)
	}
	out := zapcore.Lock(output{os.Stderr})
	return zap.New(zapcore.NewCore(encoder, out, l.Level), zap.ErrorOutput(out))
}

// output drops what nobody takes. Whoever reads the log may stand still, and the store must not.
type output struct{ *os.File }

func (o output) Write(b []byte) (int, error) {
	if !takes(o.Fd()) {
		return len(b), nil
	}
	return o.File.Write(b)
}
