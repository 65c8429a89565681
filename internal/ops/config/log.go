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

func (l *Log) rows() []Setting {
	return []Setting{
		{flag: "log", value: either(&l.Console, "json", "console"), initial: "json",
			help: "Format of the log on standard error: json or console."},
		{flag: "log-level", value: choice(&l.Level, zap.DebugLevel, zap.InfoLevel, zap.WarnLevel, zap.ErrorLevel), initial: "info",
			Config: "loglevel", configValue: constant(redisLevel(l.Level)), Fixed: "--log-level sets it",
			help: "Minimum level to log: debug, info, warn or error."},
	}
}

// redisLevel returns the Redis name of a log level.
func redisLevel(l zapcore.Level) string {
	switch {
	case l < zapcore.InfoLevel:
		return "debug"
	case l == zapcore.InfoLevel:
		return "notice"
	}
	return "warning"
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
