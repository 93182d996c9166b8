package event

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
)

func TestEventsOfAContainer(t *testing.T) {
	f, c := New(), core.New(nil, nil, slog.New(slog.DiscardHandler))
	sb, ep := &cnm.Sandbox{ID: "s", ContainerID: "app"}, &cnm.Endpoint{ID: "e", Name: "web", NetworkID: "n", SandboxID: "s"}
	for _, change := range []*cnm.Change{
		{Networks: []cnm.Pair[cnm.Network]{{Is: &cnm.Network{ID: "n", Name: "shop"}}}},
		{Sandboxes: []cnm.Pair[cnm.Sandbox]{{Is: sb}}, Endpoints: []cnm.Pair[cnm.Endpoint]{{Is: ep}}},
		{Sandboxes: []cnm.Pair[cnm.Sandbox]{{Was: sb, Is: sb}}, Endpoints: []cnm.Pair[cnm.Endpoint]{{Was: ep, Is: ep}}, Repair: true},
		{Sandboxes: []cnm.Pair[cnm.Sandbox]{{Was: sb}}, Endpoints: []cnm.Pair[cnm.Endpoint]{{Was: ep}}},
	} {
		c.Learn(change)
		f.Follow(t.Context(), c.View(), change)
	}
	f.Add(Event{Type: Controller})
	var got []string
	for e := range f.Read(t.Context(), 1) {
		if e.Action == Missed {
			continue
		} else if e.Type == Controller {
			break
		}
		got = append(got, fmt.Sprintf("%s %s %s/%s", e.Type, e.Action, e.Network, e.Container))
	}
	want := []string{
		"network create shop/", "sandbox create /app", "endpoint create shop/", "endpoint join shop/app",
		"endpoint leave shop/app", "endpoint delete shop/", "sandbox delete /app",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}
