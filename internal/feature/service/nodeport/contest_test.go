package nodeport

import (
	"math"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/immutable"
)

// In each case the service "prod" must win against "dev", which comes first by name.
func TestHolderOfAPort(t *testing.T) {
	cluster, local := &cnm.Network{ID: "1", Name: "cluster", Scope: cnm.Global}, &cnm.Network{ID: "2", Name: "local", Scope: cnm.Local}
	port := cnm.PortBinding{Protocol: 6, HostPort: 8080, Port: 80}
	type side struct {
		network *cnm.Network
		since   int64
		waiting bool
	}
	for name, c := range map[string]struct{ prod, dev side }{
		"the earlier of two that did not see each other": {side{cluster, 1, false}, side{cluster, 2, false}},
		"the holder, whatever the clocks say":            {side{cluster, 2, false}, side{cluster, 1, true}},
		"the first in the queue":                         {side{cluster, 1, true}, side{cluster, 2, true}},
		"the holder against an earlier release":          {side{cluster, 1, false}, side{cluster, 0, false}},
		"an earlier release against one that waits":      {side{cluster, 0, false}, side{cluster, 1, true}},
		"a local holder, which other hosts do not see":   {side{local, 2, false}, side{cluster, 1, false}},
		"the holder against a local service that waits":  {side{cluster, 2, false}, side{local, 1, true}},
	} {
		build := func(name string, s side) service {
			claim := cnm.PortClaim{Protocol: 6, First: 8080, Last: 8080, Since: s.since, Waiting: s.waiting}
			return service{network: s.network, name: name, ports: []cnm.PortBinding{port}, claims: []cnm.PortClaim{claim}}
		}
		prod, dev := build("prod", c.prod), build("dev", c.dev)
		for _, all := range [][]service{{prod, dev}, {dev, prod}} {
			if ports, err := assignPorts(newContest(all)); ports[portKey{protocol: 6, port: 8080}].name != "prod" || err != nil {
				t.Errorf("%s: dev has the port; %v", name, err)
			}
		}
	}
}

// Records without claims are ordered as an earlier release orders them, so an upgrade moves no port.
func TestRecordsWithoutClaims(t *testing.T) {
	ports := []cnm.PortBinding{{Protocol: 6, HostPort: 80, Port: 8080}}
	record := func(name string) cnm.Remotes {
		return immutable.Of(map[string]*cnm.RemoteEndpoint{"id": {Name: name, Service: true, IngressPorts: ports}})
	}
	one, two := &cnm.Network{ID: "1", Name: "one"}, &cnm.Network{ID: "2", Name: "two"}
	conflicts := newContest(append(declared(two, nil, record("a")), declared(one, nil, record("b"))...)).conflicts()
	if len(conflicts) != 1 || conflicts[0].Holder != "b.one" || conflicts[0].Waiter != "a.two" {
		t.Errorf("the conflicts are %v", conflicts)
	}
}

// Another host's record may hold any numbers.
func TestMalformedClaims(t *testing.T) {
	claims := []cnm.PortClaim{{First: 9, Last: 1, Since: math.MaxInt64, Kept: true}, {Protocol: 6, First: 0, Last: math.MaxUint16, Since: -1}}
	all := declared(&cnm.Network{}, nil, immutable.Of(map[string]*cnm.RemoteEndpoint{"id": {Name: "odd", Service: true, PortClaims: claims}}))
	if ports, err := assignPorts(newContest(all)); len(ports) > 0 || err != nil || claimTime(all) <= 0 {
		t.Errorf("claims alone publish %v, %v; the next claim has the time %d", ports, err, claimTime(all))
	}
}

func TestProjectsOnSeparateHostsShareAPort(t *testing.T) {
	build := func(name string, since int64, hosts ...string) service {
		return service{
			network: &cnm.Network{ID: name, Name: name, Scope: cnm.Global}, name: name,
			ports:  []cnm.PortBinding{{Protocol: 6, HostPort: 80, Port: 80}},
			claims: []cnm.PortClaim{{Protocol: 6, First: 80, Last: 80, Since: since, Waiting: since > 1}},
			hosts:  cnm.EntryHosts{IDs: hosts}, isAway: len(hosts) > 0 && !slices.Contains(hosts, "here"),
		}
	}
	local := build("staging", 2, "here", "a")
	local.local = true

	for name, c := range map[string]struct {
		prod, staging service
		holder        string
		conflicts     int
	}{
		"separate hosts":              {build("prod", 1, "a", "b"), build("staging", 2, "here", "c"), "staging", 0},
		"seen from production's host": {build("prod", 1, "here", "b"), build("staging", 2, "c", "d"), "prod", 0},
		"a port on this host only":    {build("prod", 1, "a", "b"), local, "staging", 0},
		"another host in common":      {build("prod", 1, "a", "b"), build("staging", 2, "here", "b"), "prod", 1},
		"a service on all hosts":      {build("prod", 1, "a", "b"), build("staging", 2), "prod", 1},
		"a holder on all hosts":       {build("prod", 1), build("staging", 2, "here"), "prod", 1},
	} {
		outcome := newContest([]service{c.prod, c.staging})
		if holder := outcome.holders[portKey{protocol: 6, port: 80}].name; holder != c.holder || len(outcome.conflicts()) != c.conflicts {
			t.Errorf("%s: %s has the port, and the conflicts are %v", name, holder, outcome.conflicts())
		}
	}
}
