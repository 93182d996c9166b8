package cluster_test

import (
	"context"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/cluster"
)

func TestMatchLeavesUnreadableNetworksAlone(t *testing.T) {
	records := cnm.NewRecords()
	for _, id := range []string{"unreadable", "deleted"} {
		records.Put(&cnm.Change{Networks: []cnm.Pair[cnm.Network]{{Is: &cnm.Network{ID: id, Name: id, Scope: cnm.Global}}}})
	}
	var got []string
	note := func(verb string) func(context.Context, *cnm.Network) error {
		return func(_ context.Context, n *cnm.Network) error { got = append(got, verb+" "+n.ID); return nil }
	}
	there := map[string]*cnm.Network{"unreadable": nil, "new and unreadable": nil}
	cluster.New(cluster.Options{View: records.View}).Match(t.Context(), there, note("create"), note("remove"), note("change"))
	if want := []string{"remove deleted"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
