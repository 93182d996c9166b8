package main

import (
	"os"
	"slices"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// harmless are messages of etcd that nobody can do anything about: the first two tell of choices that are right here,
// the next two of a member that has not got its first data yet.
func harmless() []string {
	return []string{
		"Running http and grpc server on single port. This is not recommended for production.",
		"simple token is not cryptographically signed",
		"Failed to detect schema version",
		"failed to update storage version",
		"prober detected unhealthy status", // until the first probe; the Raft streams report a member that is lost
	}
}

// logger writes warnings and errors, a line each. The daemon adds the time.
func logger() *zap.Logger {
	encoder := zapcore.NewConsoleEncoder(zapcore.EncoderConfig{MessageKey: "message", ConsoleSeparator: " "})
	return zap.New(quiet{zapcore.NewCore(encoder, zapcore.Lock(os.Stderr), zapcore.WarnLevel)})
}

// quiet leaves out what is harmless.
type quiet struct{ zapcore.Core }

// With implements zapcore.Core.
func (q quiet) With(fields []zapcore.Field) zapcore.Core { return quiet{q.Core.With(fields)} }

// Check implements zapcore.Core.
func (q quiet) Check(entry zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if !q.Enabled(entry.Level) || slices.Contains(harmless(), entry.Message) {
		return checked
	}
	return checked.AddCore(entry, q)
}
