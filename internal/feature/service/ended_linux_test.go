package service

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// A namespace is unmounted before its file and its sandbox are deleted.
func TestClientThatHasEndedLogsNoError(t *testing.T) {
	var logged bytes.Buffer
	host, log := kerneltest.NewHost(t), slog.New(slog.NewTextHandler(&logged, nil))
	unmounted := filepath.Join(t.TempDir(), "netns")
	if err := os.WriteFile(unmounted, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	c := core.New(host, nil, log)
	c.Use(New(Options{Core: c, Container: host.Container(), Log: log}))
	change := manyServices(1, unmounted)
	c.Learn(change)
	change.RunAfterUnlock(t.Context())
	ctx, cancel := context.WithCancel(t.Context())
	wait := c.Queue.Start(ctx)
	err := c.Queue.WaitIdle(ctx)
	cancel()
	wait()
	if err != nil || logged.Len() > 0 || len(c.Queue.Failures()) > 0 {
		t.Errorf("error %v, failures %v, and the log:\n%s", err, c.Queue.Failures(), &logged)
	}
}
