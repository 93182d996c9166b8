package engine_test

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// walkID is the identity of all engines of a walk: they have the same records.
var walkID = strings.Repeat("a1", 32)

// records are a store that outlives engines.
type records struct{ cnm.Store }

func (records) Close() error { return nil }

// machine is a host that outlives engines.
type machine struct{ *kerneltest.Fake }

func (machine) Close() error { return nil }

type inside = engine.Engine

// walk is an engine on a fake host.
type walk struct {
	*rapid.T
	*inside
	host  machine
	store records
	run   string
	count int
	// limit, if it is not nil, ends what the engine can do.
	limit *limit
	// killed allows all errors.
	killed bool
}

func (w *walk) open(bridge map[string]string) {
	config := engine.Config{Machine: w.host, ID: walkID, Store: w.store, ExecRoot: w.run, Bridge: bridge}
	if w.limit != nil {
		config.Machine, config.Store = limitedHost{w.host, w.limit}, limitedStore{w.store, w.limit}
	}
	e, err := engine.Open(context.Background(), config)
	if err != nil {
		w.Fatal(err)
	}
	w.inside = e
}

// allowed are refusals of operations that do not fit what there is.
func (w *walk) allowed(err error) {
	if w.killed {
		return
	}
	for _, kind := range []error{nil, engine.Exists, engine.Forbidden, engine.NotFound, engine.Exhausted, engine.Invalid} {
		if errors.Is(err, kind) {
			return
		}
	}
	w.Fatal(err)
}

// step does one random operation.
func (w *walk) step(publish bool) {
	ctx, v := context.Background(), w.View()
	w.count++
	name := fmt.Sprint("n", w.count)
	network := func() *engine.Network {
		if len(v.Networks()) == 0 {
			return nil
		}
		return rapid.SampledFrom(v.Networks()).Draw(w.T, "network")
	}
	var sb *engine.Sandbox
	if len(v.Sandboxes()) > 0 {
		sb = rapid.SampledFrom(v.Sandboxes()).Draw(w.T, "sandbox")
	}
	var ep *engine.Endpoint
	if len(v.Endpoints()) > 0 {
		ep = rapid.SampledFrom(v.Endpoints()).Draw(w.T, "endpoint")
	}
	var ports []engine.PortBinding
	if publish && rapid.Bool().Draw(w.T, "publish") {
		// SCTP needs no proxy, which the fake host has no sockets for.
		ports = []engine.PortBinding{{Protocol: 132, Port: 80, HostPort: rapid.Uint16Range(8000, 8009).Draw(w.T, "port")}}
	}
	switch operation := rapid.SampledFrom([]string{"network", "sandbox", "attach", "attach", "attach", "await", "await", "set", "set", "leave", "delete endpoint", "delete sandbox", "delete network", "rename"}).Draw(w.T, "operation"); {
	case operation == "network":
		options := map[string]string{}
		if rapid.Bool().Draw(w.T, "closed") {
			options["com.docker.network.bridge.enable_icc"] = "false"
		}
		_, err := w.CreateNetwork(ctx, engine.Network{
			Name: name, Driver: "bridge", EnableIPv4: true, EnableIPv6: rapid.Bool().Draw(w.T, "IPv6"),
			Internal: rapid.Bool().Draw(w.T, "internal"), Options: options,
		})
		w.allowed(err)
	case operation == "sandbox":
		_, err := w.CreateSandbox(ctx, engine.Sandbox{ContainerID: name, PortBindings: ports})
		w.allowed(err)
	case operation == "await":
		_, err := w.CreateSandbox(ctx, engine.Sandbox{ContainerID: name, PortBindings: ports, Namespace: engine.Namespace{Kind: engine.Awaited}})
		w.allowed(err)
	case operation == "set" && sb != nil:
		w.allowed(errors.Join(w.host.Namespaces().Create(ctx, "/proc/"+name), w.SetNamespace(ctx, sb, "/proc/"+name)))
	case operation == "attach" && sb != nil && network() != nil:
		made, err := w.CreateEndpoint(ctx, engine.Endpoint{
			Name: name, NetworkID: network().ID, PortBindings: ports, Service: rapid.SampledFrom([]string{"", "", "shop"}).Draw(w.T, "service"),
		})
		w.allowed(err)
		if err == nil {
			w.allowed(w.Join(ctx, engine.Attachment{Endpoint: made, Sandbox: sb}))
		}
	case operation == "leave" && ep != nil && ep.SandboxID != "":
		w.allowed(w.Leave(ctx, ep, v.Sandbox(ep.SandboxID)))
	case operation == "delete endpoint" && ep != nil:
		w.allowed(w.DeleteEndpoint(ctx, ep, rapid.Bool().Draw(w.T, "force")))
	case operation == "delete sandbox" && sb != nil:
		w.allowed(w.DeleteSandbox(ctx, sb))
	case operation == "delete network" && network() != nil:
		w.allowed(w.DeleteNetwork(ctx, network()))
	case operation == "rename" && sb != nil:
		w.allowed(w.Rename(ctx, sb, name))
	}
}

// chosenMAC is one that the fake host has chosen, in the order in which links were made.
var chosenMAC = regexp.MustCompile(` mac 02:fa:ce:\S+`)

// holds is all that the host holds, and fails if that is not what the records say.
func (w *walk) holds(when string) []string {
	found, err := w.Repair(context.Background(), engine.RepairOptions{DryRun: true})
	if err != nil || len(found) > 0 {
		w.Errorf("%s there is something to repair: %v, %v", when, found, err)
	}
	namespaces := []string{""}
	for _, sb := range w.View().Sandboxes() {
		namespaces = append(namespaces, sb.Namespace.Path)
	}
	parts, err := w.host.Observe(context.Background(), namespaces...)
	if err != nil {
		w.Fatal(err)
	}
	lines := strings.Split(chosenMAC.ReplaceAllString(kerneltest.Picture(parts), ""), "\n")
	for _, p := range parts {
		for _, intent := range p.Intents {
			lines = append(lines, p.Owner+": "+intent.String())
		}
	}
	slices.Sort(lines)
	return lines
}

// bridgeSettings say what the host holds for networks.
var bridgeSettings = []map[string]string{
	nil, {"EnableIPTables": "false"}, {"EnableIPTables": "false", "EnableIP6Tables": "false"}, {"EnableSourceCheck": "false"},
	{"EnableUserlandProxy": "true"}, {"EnableIPForwarding": "false"},
}

// TestRandomWalks: after any operations the host holds what the records say, and a restart with other
// settings leads to what these records and settings make of an empty host.
func TestRandomWalks(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		w := &walk{T: r, host: machine{kerneltest.NewFake()}, store: records{memory.New()}, run: t.TempDir()}
		before := rapid.IntRange(0, len(bridgeSettings)-1).Draw(r, "settings before")
		after := rapid.IntRange(0, len(bridgeSettings)-1).Draw(r, "settings after")
		// Without a packet filter nothing is published.
		publish := bridgeSettings[before]["EnableIPTables"] == "" && bridgeSettings[after]["EnableIPTables"] == ""
		w.open(bridgeSettings[before])
		for range rapid.IntRange(1, 25).Draw(r, "steps") {
			w.step(publish)
		}
		w.holds("after the walk")
		w.Close()
		w.open(bridgeSettings[after])
		w.isAsFromTheBeginning(bridgeSettings[after])
	})
}

// isAsFromTheBeginning closes the engine, and fails if the host holds anything else than what the records make of
// an empty one.
func (w *walk) isAsFromTheBeginning(bridge map[string]string) {
	restarted := w.holds("after the restart")
	sandboxes := w.View().Sandboxes()
	w.Close()
	w.host = machine{kerneltest.NewFake()}
	for _, sb := range sandboxes {
		if !sb.Namespace.Pinned() {
			continue
		}
		if err := w.host.Namespaces().Create(context.Background(), sb.Namespace.Path); err != nil {
			w.Fatal(err)
		}
	}
	w.open(bridge)
	defer w.Close()
	if diff := cmp.Diff(w.holds("from the beginning"), restarted); diff != "" {
		w.Errorf("-on an empty host +restarted:\n%s", diff)
	}
}
