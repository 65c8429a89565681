package config

import (
	"os"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// Log holds the logging settings.
type Log struct {
	Console bool
	Level   zapcore.Level
}

func (l *logFlags) read(f *validator) Log {
	console := f.choice("log", l.Log, "json", "console") == "console"
	level := f.choice("log-level", l.LogLevel, "debug", "info", "warn", "error")
	parsed, _ := zapcore.ParseLevel(level) // choice has recorded any error
	return Log{Console: console, Level: parsed}
}

// Logger returns a logger that writes to standard error, as JSON lines or as console text.
func (l Log) Logger() *zap.Logger {
	encoding := zap.NewProductionEncoderConfig()
	encoding.EncodeTime, encoding.EncodeDuration = zapcore.ISO8601TimeEncoder, zapcore.StringDurationEncoder
	encoder := zapcore.NewJSONEncoder(encoding)
	if l.Console {
		encoding.EncodeLevel = zapcore.CapitalLevelEncoder
		encoder = zapcore.NewConsoleEncoder(encoding)
	}
	out := zapcore.Lock(nonBlockingWriter{os.Stderr})
	return zap.New(zapcore.NewCore(encoder, out, l.Level), zap.ErrorOutput(out))
}

// nonBlockingWriter drops lines that the file can't accept at once. A stalled log reader must not stall the
// store.
type nonBlockingWriter struct{ *os.File }

func (o nonBlockingWriter) Write(b []byte) (int, error) {
	if !canWrite(o.Fd()) {
		return len(b), nil
	}
	return o.File.Write(b)
}
