package scenario

import (
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
	"github.com/docker/libnetwork/test/scenario/model"
)

// The name "shop" sorts after those of the built-in networks, and "base" before them.
var (
	clearNet  = model.Network{Name: "shop", Host: 1, Overlay: true}
	secretNet = model.Network{Name: "shop", Host: 1, Overlay: true, Encrypted: true}
	web       = model.Service{Name: "web", Network: "shop", Host: 1, Port: 8080}
)

// backend starts a backend of the service web. Its label "app" is its name.
func backend(name string, host int) model.Start {
	return model.Start{
		Container: model.Container{Name: name, Host: host},
		Endpoints: []model.Endpoint{{Container: name, Network: "shop", App: name, Service: "web"}},
	}
}

var shortWritten = []string{"ports that enter by a second network", "a host without quorum avoids unreachable backends", "rights do not pass with an address"}

// TestWritten keeps combinations that need a particular order, whatever the generator makes of the fixed seeds.
// The short form runs only those in shortWritten.
func TestWritten(t *testing.T) {
	t.Parallel()
	type written struct {
		name  string
		hosts []model.Host
		steps []model.Step
	}
	var (
		office   = model.Policy{Name: "office", Network: "shop", Host: 1, From: []string{model.Office, "app=a"}}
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
			model.Network{Name: "shop", Host: 1, IPv6: true}, web, office, backend("a", 1), backend("b", 1), model.Reboot{PowerLoss: true},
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
			model.Endpoint{Container: "client", Network: "shop", App: "client"}, backend("b", 1), model.Outage{Host: 2, Fault: model.PoweredOff},
		}},
		{"rights do not pass with an address", []model.Host{{}, {}}, []model.Step{
			clearNet, web, model.Policy{Name: "db", Network: "shop", Host: 1, App: "db", From: []string{"app=friend"}}, backend("db", 2), backend("friend", 1),
			model.Outage{Host: 2, Fault: model.Stopped}, model.Remove{Step: backend("friend", 1)}, backend("stranger", 1), model.Recover{},
		}},
	}, func(w written) string { return w.name }, func(t *testing.T, w written) {
		if !slices.Contains(shortWritten, w.name) {
			kerneltest.NeedLong(t)
		}
		playWritten(t, w.hosts, w.steps, o)
	})
}

// TestWrittenPaths sends every probe that takes one of the paths that a sample seldom has, in both families.
func TestWrittenPaths(t *testing.T) {
	kerneltest.NeedLong(t)
	t.Parallel()
	type written struct {
		name  string
		hosts []model.Host
		steps []model.Step
		takes func(model.Probe) bool
	}
	dual, secret, withPort := clearNet, secretNet, backend("a", 1)
	dual.IPv6, secret.IPv6, withPort.Port = true, true, 8081
	office := model.Policy{Name: "office", Network: "shop", Host: 1, From: []string{model.Office}}
	hairpin := []model.Step{
		dual, model.Network{Name: "base", Host: 1, Overlay: true, IPv6: true}, web, withPort,
		model.Start{Container: model.Container{Name: "b", Host: 1}, Endpoints: []model.Endpoint{{Container: "b", Network: "base", App: "b"}}},
		office, model.Policy{Name: "private", Network: "shop", Host: 1, From: []string{model.Private}},
	}
	replica, neighbour := backend("www", 1), backend("cron", 1)
	neighbour.Endpoints[0].Service = ""
	replica.Runtime, neighbour.Runtime = model.Docker, model.Docker
	dockerHairpin := append([]model.Step{clearNet, web, replica, neighbour}, hairpin[len(hairpin)-2:]...)
	toOwnHost := func(p model.Probe) bool { return p.From.Container != "" && p.Path == model.Ingress }
	onGateway := func(p model.Probe) bool { return p.From.Container != "" && (p.Host != 0 || p.Network == model.Gateway) }
	atFirst := func(p model.Probe) bool { return p.Path == model.Ingress && p.Host == 1 }
	common := newOptions(t)
	subtests(t, []written{
		{"hairpin NAT on the gateway network", []model.Host{{IPTables: true}}, hairpin, onGateway},
		{"hairpin NAT with br_netfilter", []model.Host{{BridgeNetfilter: true}}, hairpin, onGateway},
		{"hairpin NAT on Docker's bridge", []model.Host{{Runtime: model.Docker}}, dockerHairpin, toOwnHost},
		{"hairpin NAT on Docker's bridge with br_netfilter", []model.Host{{Runtime: model.Docker, BridgeNetfilter: true}}, dockerHairpin, toOwnHost},
		{"ingress leads back to the host of the client", []model.Host{{}, {StrictRPFilter: true, BridgeNetfilter: true}},
			[]model.Step{dual, web, backend("a", 2), office}, func(p model.Probe) bool { return atFirst(p) && p.From.Host == 2 }},
		{"a proxied UDP flow outlasts a policy that allows it", []model.Host{{}}, []model.Step{
			model.Network{Name: "shop", Host: 1},
			model.Start{Container: model.Container{Name: "a", Host: 1, Port: 8081}, Endpoints: []model.Endpoint{{Container: "a", Network: "shop", App: "a"}}},
			office,
		}, func(p model.Probe) bool { return p.UDP && p.IPv6 && p.Host == 1 }},
		{"encrypted ingress carries large datagrams", []model.Host{{}, {IPTables: true}},
			[]model.Step{secret, web, backend("a", 2)}, func(p model.Probe) bool { return atFirst(p) && p.UDP }},
		{"ingress by a relayed host behind PPPoE and an exit node", []model.Host{{ExitNode: true}, {Site: model.UDPBlocked, Narrow: true, ExitNode: true, StrictRPFilter: true}},
			[]model.Step{secret, web, backend("a", 1)}, func(p model.Probe) bool { return p.Path == model.Ingress && p.Host == 2 }},
	}, func(w written) string { return w.name }, func(t *testing.T, w written) {
		o := common
		o.only = w.takes
		playWritten(t, w.hosts, w.steps, o)
	})
}

func playWritten(t *testing.T, hosts []model.Host, steps []model.Step, o options) {
	world := &model.World{Hosts: hosts}
	for _, step := range steps {
		if world = world.After(step); world == nil {
			t.Fatalf("step %+v is not possible", step)
		}
	}
	testhost.Reserve(t, len(hosts))
	if f := play(t.Context(), model.Scenario{Hosts: hosts, Steps: steps}, o); f != nil {
		t.Error(f)
	}
}
