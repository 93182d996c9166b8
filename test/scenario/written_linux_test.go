package scenario

import (
	"testing"

	"github.com/docker/libnetwork/test/scenario/model"
)

// TestWritten keeps combinations that need a particular order, whatever the generator makes of the fixed seeds.
func TestWritten(t *testing.T) {
	t.Parallel()
	type written struct {
		name  string
		hosts []model.Host
		steps []model.Step
	}
	var (
		office   = model.Policy{Name: "office", Network: "app", Host: 1, From: []string{model.Office, "app=a"}}
		local    = model.Network{Name: "local", Host: 1}
		second   = model.Endpoint{Container: "a", Network: "local", App: "a"}
		withPort = backend("a", 1)
	)
	withPort.Port = 8081
	late := backend("late", 2)
	late.Endpoints[0].Spare = true
	file := model.Apply{File: "file", Host: 1, Objects: []model.Step{
		model.Network{Name: "six", Host: 1, Overlay: true, IPv6: true}, model.Network{Name: "two", Host: 1, Overlay: true, IPv6: true},
		model.Network{Name: "inner", Host: 1, Internal: true, IPv6: true},
		model.Endpoint{Container: "a", Network: "six", App: "a", File: "file"}, model.Endpoint{Container: "a", Network: "inner", App: "a", File: "file"},
	}}
	o := newOptions(t)
	o.probes = 96
	subtests(t, []written{
		{"a policy after a reboot", []model.Host{{BridgeNetfilter: true}}, []model.Step{
			model.Network{Name: "app", Host: 1, IPv6: true}, web, office, backend("a", 1), backend("b", 1), model.Reboot{PowerLoss: true},
		}},
		{"ports that enter by a second network", []model.Host{{IPTables: true}, {}}, []model.Step{
			clearNet, local, web, withPort, second, office, model.Policy{Name: "open", Network: "local", Host: 1, From: []string{"all"}},
			model.Remove{Step: second}, model.Remove{Step: withPort}, backend("b", 2),
		}},
		{"a file with several dual-stack networks", []model.Host{{}, {}}, []model.Step{clearNet, web, withPort, file, model.Remove{Step: file}}},
		{"a host without quorum avoids unreachable backends", []model.Host{{}, {}}, []model.Step{
			secretNet, web, backend("a", 1), backend("b", 2), model.Outage{Host: 1, Fault: model.PoweredOff}, late, model.Recover{},
		}},
		{"a UDP flow to a VIP leaves a host that is down", []model.Host{{}, {}}, []model.Step{
			clearNet, web, backend("a", 2), model.Start{Container: model.Container{Name: "client", Host: 1}},
			model.Endpoint{Container: "client", Network: "app", App: "client"}, backend("b", 1), model.Outage{Host: 2, Fault: model.PoweredOff},
		}},
		{"rights do not pass with an address", []model.Host{{}, {}}, []model.Step{
			clearNet, web, model.Policy{Name: "db", Network: "app", Host: 1, App: "db", From: []string{"app=friend"}}, backend("db", 2), backend("friend", 1),
			model.Outage{Host: 2, Fault: model.Stopped}, model.Remove{Step: backend("friend", 1)}, backend("stranger", 1), model.Recover{},
		}},
	}, func(w written) string { return w.name }, func(t *testing.T, w written) {
		world := &model.World{Hosts: w.hosts}
		for _, step := range w.steps {
			if world = world.After(step); world == nil {
				t.Fatalf("step %+v is not possible", step)
			}
		}
		if f := play(t.Context(), model.Scenario{Hosts: w.hosts, Steps: w.steps}, o); f != nil {
			t.Error(f)
		}
	})
}
