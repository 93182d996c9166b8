package dnet

import (
	"errors"
	"slices"
	"strings"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// wantBaseChainsWithService publishes a service on a host that has a policy, and checks its base chains.
// Every filter chain costs each packet at its hook, so a new one must be a deliberate choice.
func (m *machine) wantBaseChainsWithService(network string) {
	m.t.Helper()
	want := []string{
		"bridge guard forward", "bridge guard prerouting", "inet guard raw", "inet guard sent", "inet main forward", "inet main resets",
		"bridge policy forward", "bridge policy output", "bridge policy prerouting", "inet policy prerouting",
		"ip ingress forward", "ip ingress input", "ip ingress leave", "ip ingress returning", "ip ingress route-in", "ip ingress route-out",
		// NAT chains see first packets only.
		"inet guard connections", "inet main output", "inet main postrouting", "inet main prerouting",
		"ip ingress decide-in", "ip ingress decide-out", "ip6 ingress decide-in",
	}
	slices.Sort(want)
	m.connect(network, "counted1", "--service", "counted", "--publish-service", "8099:80")
	m.await("the base chains", func() error {
		// Whether there are transit tables depends on the forwarding sysctl that the namespace has inherited.
		got := slices.DeleteFunc(kerneltest.BaseChains(m.t, m.host), func(c string) bool { return strings.Contains(c, " transit ") })
		if diff := cmp.Diff(want, got); diff != "" {
			return errors.New("(-want +got):\n" + diff)
		}
		return nil
	}, m.daemon.log)
}
