package kerneltest

import (
	"context"
	"testing"
)

// WaitIdle waits until an engine has no background work left, and fails the test if that takes longer than Limit.
func WaitIdle(t testing.TB, engine interface{ WaitIdle(context.Context) error }) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), Limit) // not t.Context, which is cancelled before cleanups run
	defer cancel()
	if err := engine.WaitIdle(ctx); err != nil {
		t.Error(err)
	}
}
