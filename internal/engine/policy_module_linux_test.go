package engine_test

import (
	"os"
	"os/exec"
	"testing"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// Hooks of equal priority run in an order that depends on which registered first, and br_netfilter skips those
// that share its priority. A policy must hold whenever the module is loaded.
func TestPolicyWithBridgeNetfilter(t *testing.T) {
	kerneltest.NeedGuest(t)
	t.Cleanup(func() { loadBridgeNetfilter(t, true) }) // as other tests expect it
	for name, steps := range map[string][]bool{
		"absent, then loaded after our rules": {false, true},
		"loaded before our rules":             {true},
	} {
		t.Run(name, func(t *testing.T) {
			loadBridgeNetfilter(t, steps[0])
			p := newPolicies(t, openEngine(t))
			for _, name := range []string{"db", "web", "other"} {
				if addresses := p.add(name, name).Addresses(); len(addresses) != 2 {
					t.Fatalf("%s has the addresses %v, want both families", name, addresses)
				}
			}
			p.want("other", "db", "tcp", 80, true) // which also resolves the neighbors
			p.create("db", "app=db", []string{"app=web"})
			for i, loaded := range steps {
				if i > 0 {
					loadBridgeNetfilter(t, loaded)
				}
				wantBridgeNetfilter(t, p.Engine, loaded)
				for _, protocol := range []string{"tcp", "udp"} {
					p.want("web", "db", protocol, 80, true)
					p.want("db", "other", protocol, 80, true)
					p.want("other", "db", protocol, 80, false)
				}
			}
		})
	}
}

// loadBridgeNetfilter loads or unloads the module.
func loadBridgeNetfilter(t *testing.T, load bool) {
	t.Helper()
	kerneltest.NeedGuest(t)
	command := exec.Command("modprobe", "br_netfilter")
	if !load {
		command.Args = append(command.Args, "--remove")
	}
	if out, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", command, err, out)
	}
}

// wantBridgeNetfilter checks whether the module handles both families on the engine's host.
func wantBridgeNetfilter(t *testing.T, e *engine.Engine, active bool) {
	t.Helper()
	fixture.OK(t, kerneltest.Do(e.HostNamespace(), func() error {
		for _, name := range []string{"bridge-nf-call-iptables", "bridge-nf-call-ip6tables"} {
			if value, err := os.ReadFile("/proc/sys/net/bridge/" + name); (string(value) == "1\n") != active {
				t.Errorf("%s is %q, error %v; want active: %t", name, value, err, active)
			}
		}
		return nil
	}))
}
