package dnet

import (
	"errors"
	"strings"
	"testing"
)

// TestSelectorWarnings: a selector gets a warning until a container on any host matches it.
func TestSelectorWarnings(t *testing.T) {
	const warning = `to "app=db" selects no container`
	hosts := newCluster(t, 2)
	m, other := hosts[0], hosts[1]
	file := m.declares("networks: {shop: {driver: overlay, policies: {db: {to: app=db, from: [none]}}}}")
	check := func(want bool, policy string) {
		t.Helper()
		for _, command := range [][]string{{"apply", "-f", file}, {"policy", "create", policy, "--to", "app=db", "--from", "all"}, {"doctor"}} {
			if out, err := m.try(command...); strings.Contains(out, warning) != want || (err != nil && command[0] != "doctor") {
				t.Errorf("%s: want a warning: %v; got %v: %s", command, want, err, out)
			}
		}
	}
	check(true, "early.shop")
	other.dnet("container", "create", "db")
	other.await("the network", func() error {
		_, err := other.try("network", "inspect", "shop")
		return err
	}, other.daemon.log)
	other.dnet("network", "connect", "--label", "app=db", "shop", "db")
	m.await("the remote container", func() error {
		if out := m.dnet("policy", "inspect", "db.shop"); strings.Contains(out, "warnings") {
			return errors.New(out)
		}
		return nil
	}, m.daemon.log)
	check(false, "late.shop")
}
