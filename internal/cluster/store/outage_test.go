package store

import (
	"context"
	"errors"
	"iter"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
)

// scripted is a store whose watches yield the results of a function.
type scripted struct {
	cnm.Store
	results iter.Seq2[[]cnm.StoreChange, error]
}

func (s *scripted) Watch(context.Context, string) iter.Seq2[[]cnm.StoreChange, error] {
	return s.results
}

// A watch's attempt to reconnect may begin during an outage, and fail only after a read has ended it.
func TestLateErrorOfWatchStartsNoOutage(t *testing.T) {
	shared := &scripted{Store: memory.New()}
	table := NewBare(shared, nil, "host")
	unavailable := cnm.E("", cnm.Unavailable, errors.New("no answer"))

	shared.results = func(yield func([]cnm.StoreChange, error) bool) {
		yield(nil, unavailable)
		if !table.Failing() {
			t.Error("a watch's first error starts no outage")
		}

		table.CheckQuorum(t.Context())
		yield(nil, unavailable)
		if table.Failing() {
			t.Error("the outage is back, although the store has answered during the watch's attempt")
		}

		yield(nil, unavailable)
		if !table.Failing() {
			t.Error("a watch that keeps failing starts no outage")
		}
	}
	table.follow(t.Context(), keyNetwork, func(bool, []cnm.StoreChange) {})
}
