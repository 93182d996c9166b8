package scenario

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/scenario/model"
)

// shrink returns the same failure from as few steps as it finds in the time.
func shrink(ctx context.Context, s model.Scenario, o options, f *failure, limit time.Duration) *failure {
	if f.step < 0 {
		return f
	}
	original, isMismatch := errors.AsType[*mismatch](f.cause)
	o.patience, o.totals = o.patience/3, new(totals)
	if isMismatch {
		o.only = func(p model.Probe) bool { return p == original.probe }
	}
	s.Steps = s.Steps[:f.step+1]
	last, end := s.Steps[f.step], time.Now().Add(limit)
	minimize(s, func(candidate model.Scenario, w *model.World) bool {
		if time.Now().After(end) {
			return false
		}
		if isMismatch {
			if _, sent := w.Probes()[original.probe]; !sent {
				return false
			}
		}
		again := play(ctx, candidate, o)
		if again == nil || again.step < 0 {
			return false
		}
		m, is := errors.AsType[*mismatch](again.cause)
		same := is == isMismatch && ((is && m.aspect == original.aspect) || (!is && reflect.DeepEqual(candidate.Steps[again.step], last)))
		if same {
			f = again
		}
		return same
	})
	return f
}

// minimize removes runs of steps, of halving length, as long as the scenario fails. Steps that depend on a removed one go with it.
func minimize(s model.Scenario, fails func(model.Scenario, *model.World) bool) model.Scenario {
	for length := len(s.Steps) / 2; length > 0; length /= 2 {
		for end := len(s.Steps); end > 0; end = min(end-length, len(s.Steps)) {
			candidate, w := model.Scenario{Hosts: s.Hosts}, &model.World{Hosts: s.Hosts}
			for _, step := range slices.Concat(s.Steps[:max(0, end-length)], s.Steps[end:]) {
				if next := w.After(step); next != nil {
					candidate.Steps, w = append(candidate.Steps, step), next
				}
			}
			if fails(candidate, w) {
				s = candidate
			}
		}
	}
	return s
}

func TestMinimize(t *testing.T) {
	got := minimize(model.Generate(1), func(_ model.Scenario, w *model.World) bool { return len(w.Services) > 0 })
	if len(got.Steps) == 0 || len(got.Steps) > 2 {
		t.Errorf("a service needs a network and itself, got %+v", got.Steps)
	}
}
