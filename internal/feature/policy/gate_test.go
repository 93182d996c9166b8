package policy

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/faketime"
	"github.com/docker/libnetwork/internal/util/undo"
)

func TestCommitDoesNotWaitForItself(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		var g gates
		var one, other undo.Stack
		enter := func(commit *undo.Stack, exclusive bool) (func(), error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			return g.enter(ctx, commit, map[string]bool{"app": exclusive})
		}
		release, err := enter(&one, true)
		if err != nil {
			t.Fatal(err)
		}
		again, err := enter(&one, false)
		if err != nil {
			t.Fatal(err)
		}
		again()
		if _, err := enter(&other, false); !errors.Is(err, cnm.Timeout) {
			t.Errorf("another commit gets %v, want a timeout", err)
		}
		release()
		if _, err := enter(&other, true); err != nil {
			t.Error(err)
		}
	})
}
