package flows

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/feature/attach"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/registry/providers"
	"github.com/docker/libnetwork/internal/util/undo"
)

// bridged is a driver whose endpoints are ports of a bridge.
type bridged struct{ cnm.Driver }

func (bridged) Attach(_ *cnm.Self, _ *cnm.Network, ep *cnm.Endpoint, _ *cnm.Sandbox) ([]netstate.Part, error) {
	return []netstate.Part{{Owner: ep.Owner(), Links: []netstate.Link{{Name: ep.ID, Kind: netstate.Veth, Master: "br0"}}}}, nil
}

func TestRecordingTracesTheContainersThatItSelects(t *testing.T) {
	for name, test := range map[string]struct {
		Selection
		want []string
	}{
		"all":              {Selection{}, []string{"db", "web"}},
		"by name":          {Selection{Container: "web"}, []string{"web"}},
		"by label":         {Selection{Labels: map[string]string{"app": "db"}}, []string{"db"}},
		"for another host": {Selection{Shared: true}, []string{"web"}},
		"none":             {Selection{Container: "cache"}, nil},
	} {
		log, drivers := slog.New(slog.DiscardHandler), &providers.Set{Drivers: map[string]cnm.Driver{"": bridged{}}}
		records := core.New(nil, nil, log)
		f := New(Options{Core: records, Attach: attach.New(nil, nil, drivers, attach.Paths{}, log)})
		f.Enable()
		f.recordings.Store(&[]Recording{{Selection: test.Selection}})
		records.Learn(&cnm.Change{Networks: []cnm.Pair[cnm.Network]{
			{Is: &cnm.Network{ID: "local", Name: "local"}}, {Is: &cnm.Network{ID: "cluster", Name: "cluster", Scope: cnm.Global}},
		}})
		start := new(cnm.Change)
		for app, network := range map[string]string{"db": "local", "web": "cluster"} {
			start.Sandboxes = append(start.Sandboxes, cnm.Pair[cnm.Sandbox]{Is: &cnm.Sandbox{ID: app, ContainerID: app}})
			start.Endpoints = append(start.Endpoints, cnm.Pair[cnm.Endpoint]{Is: &cnm.Endpoint{
				ID: app, Name: app, NetworkID: network, SandboxID: app, Labels: map[string]string{"app": app},
			}})
		}
		if err := f.Reserve(t.Context(), new(undo.Stack), records.View(), start); err != nil {
			t.Fatal(err)
		}
		parts, err := f.Parts(records.View().With(start), start)
		var got []string
		for _, part := range parts {
			for _, i := range part.Intents {
				if i.Kind == netstate.Trace {
					got = append(got, i.Link)
				}
			}
		}
		slices.Sort(got)
		if err != nil || !slices.Equal(got, test.want) {
			t.Errorf("%s: the traced links are %q, want %q: %v", name, got, test.want, err)
		}
	}
}
