package backoff

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"
)

func TestPauses(t *testing.T) {
	for factor, want := range map[float64][]time.Duration{0: {100, 200, 400, 500, 500}, 1.5: {100, 150, 225, 337, 500}} {
		b := Backoff{First: 100, Max: 500, Factor: factor}
		for range 2 {
			if got := []time.Duration{b.Next(), b.Next(), b.Next(), b.Next(), b.Next()}; !slices.Equal(got, want) {
				t.Errorf("factor %v: got %v, want %v", factor, got, want)
			}
			b.Reset()
		}
	}
}

func TestWaitEndsWithItsContext(t *testing.T) {
	cause := errors.New("stopped")
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(cause)
	if err := (&Backoff{First: time.Hour, Max: time.Hour}).Wait(ctx); !errors.Is(err, cause) {
		t.Errorf("got %v, want the context's cause", err)
	}
}
