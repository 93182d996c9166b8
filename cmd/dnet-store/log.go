package main

import (
	"os"
	"slices"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
)

// harmless returns the etcd log messages to suppress. The messages about the single port and the simple token concern
// settings that we chose deliberately. The messages about the schema and storage versions are logged by a new member
// until it has received the cluster's data.
func harmless() []string {
	return []string{
		"Running http and grpc server on single port. This is not recommended for production.",
		"simple token is not cryptographically signed",
		"Failed to detect schema version",
		"failed to update storage version",
		"prober detected unhealthy status", // etcd logs this until its first peer probe; its Raft streams already report unreachable members
	}
}

// logger returns a logger that writes warnings and errors to stderr, one per line. The daemon adds the timestamps.
func logger() *zap.Logger {
	encoder := zapcore.NewConsoleEncoder(zapcore.EncoderConfig{MessageKey: "message", ConsoleSeparator: " "})
	return zap.New(quiet{zapcore.NewCore(encoder, zapcore.Lock(os.Stderr), zapcore.WarnLevel)})
}

// quiet is a zapcore.Core that drops the harmless messages.
type quiet struct{ zapcore.Core }

// With implements zapcore.Core.
func (q quiet) With(fields []zapcore.Field) zapcore.Core { return quiet{q.Core.With(fields)} }

// Check implements zapcore.Core. It drops the entry if its message is listed by harmless.
func (q quiet) Check(entry zapcore.Entry, checked *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if !q.Enabled(entry.Level) || slices.Contains(harmless(), entry.Message) {
		return checked
	}
	return checked.AddCore(entry, q)
}
