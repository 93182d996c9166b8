package topology

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork/httpapi"
)

// racks has a host for each status, the daemon's first. Each is an etcd member, and has a backend of the service "web".
func racks(statuses ...string) *builder {
	b := &builder{networks: []httpapi.Network{{ID: "n-app", Name: "app", Scope: "global"}}}
	web := httpapi.BalancedService{EndpointSummary: httpapi.EndpointSummary{ID: "web", Name: "web", Network: "app"}}
	for i, status := range statuses {
		h := httpapi.Host{ID: fmt.Sprint("h", i+1), Name: fmt.Sprint("rack", i+1), Status: status, Self: i == 0, Store: true, Seen: time.Now()}
		e := endpoint(fmt.Sprint("w", i+1), fmt.Sprint("w", i+1), "", "app")
		if i > 0 {
			e.Host, e.HostID = h.Name, h.ID
		}
		b.hosts, b.endpoints = append(b.hosts, h), append(b.endpoints, e)
		web.Members = append(web.Members, httpapi.ServiceMember{Name: e.Name, Host: e.HostID, Membership: httpapi.Membership{State: httpapi.MemberReady}})
	}
	b.services = append(b.services, web)
	return b
}

func TestProblems(t *testing.T) {
	const up, down, noQuorum = httpapi.HostUp, httpapi.HostDown, httpapi.HostNoQuorum
	longAgo := func(b *builder) { b.hosts[1].Seen = time.Now().Add(-time.Hour) }
	silent := func(b *builder) { b.hosts[1].Daemon = httpapi.DaemonSilent }
	failing := func(b *builder) {
		b.services[0].Members[0].Membership = httpapi.Membership{State: httpapi.MemberFailing, Reason: "refused"}
	}
	for name, c := range map[string]struct {
		b              *builder
		change         func(*builder)
		unlisted       error
		states, detail string
		titles         []string
	}{
		"healthy": {b: racks(up, up, ""), states: "up up up"},
		"one down": {
			b: racks(up, up, down), states: "up up down", titles: []string{"rack3 is down"},
			detail: "1 container is unreachable. Backends left: web.app 2 of 3. etcd members down: 1 of 3.",
		},
		"blocked tunnel": {
			b: racks(up, up, down), change: func(b *builder) { b.hosts[2].Daemon = httpapi.DaemonRunning }, states: "up up unreachable",
			titles: []string{"rack3 is unreachable"}, detail: "1 container is unreachable. Backends left: web.app 2 of 3.\n",
		},
		"cut off": {
			b: racks(noQuorum, down, down), states: "up down down",
			titles: []string{"No quorum", "2 of 3 hosts are down: rack2, rack3"}, detail: "the fault may be its own",
		},
		"no heartbeats":               {b: racks(up, ""), change: silent, states: "up silent", titles: []string{"rack2 sends no heartbeats"}},
		"heartbeats without a quorum": {b: racks(noQuorum, up, ""), change: longAgo, states: "up up unknown", titles: []string{"No quorum"}},
		"no list of hosts": {
			b: racks(up, up), change: func(b *builder) { b.hosts = nil }, unlisted: errors.New("refused"),
			states: "up unknown", titles: []string{"The cluster's hosts cannot be listed"}, detail: "refused",
		},
		"failing backend": {b: racks(up, up), change: failing, states: "up up", titles: []string{"Service web.app has 1 of 2 backends ready"}, detail: "w1 (refused)"},
		"last backend on a host that is down": {
			b: racks(up, down), change: failing, states: "up down",
			titles: []string{"rack2 is down", "Service web.app has no ready backend"}, detail: "w2 (its host is down)",
		},
		"same names": {
			b: racks(up, up, down), change: func(b *builder) { b.hosts[2].Name, b.endpoints[2].Host = "rack2", "rack2" },
			states: "up up down", titles: []string{"rack2 (h3) is down"}, detail: "1 container is",
		},
	} {
		if c.change != nil {
			c.change(c.b)
		}
		o := c.b.overview(httpapi.Health{}, c.unlisted)
		var states, titles, details []string
		for _, h := range o.Hosts {
			states = append(states, h.State)
		}
		for _, p := range o.Problems {
			titles, details = append(titles, p.Title), append(details, p.Detail)
		}
		if diff := cmp.Diff(c.titles, titles); diff != "" || strings.Join(states, " ") != c.states || !strings.Contains(strings.Join(details, "\n")+"\n", c.detail) {
			t.Errorf("%s: states %q, want %q; details %q, want %q; titles: %s", name, states, c.states, details, c.detail, diff)
		}
	}
}

func TestGatewayIsHidden(t *testing.T) {
	id := strings.Repeat("ab", 32)
	gateway, own := endpoint("gateway_abab", id, "", "docker_gwbridge", httpapi.PortMapping{HostPort: 8080}), endpoint(id, id, "", "app")
	gateway.SandboxID, own.SandboxID, own.ContainerName = "s1", "s1", "a-name-that-docker-gave-it"
	only := endpoint("only", "only", "", "docker_gwbridge6")
	only.SandboxID = "s2"
	b := builder{endpoints: []httpapi.Endpoint{gateway, own, only}}
	for _, name := range []string{"app", "docker_gwbridge", "docker_gwbridge6"} {
		b.networks = append(b.networks, httpapi.Network{ID: "n-" + name, Name: name})
	}
	o := b.overview(httpapi.Health{}, nil)
	if diff := cmp.Diff([]string{": app( a-name-that-docker-gave-it ) docker_gwbridge6( only )"}, draw(o.Topology)); diff != "" {
		t.Fatal(diff)
	}
	if ports := o.Hosts[0].Networks[0].Containers[0].Ports; len(ports) != 1 || ports[0].HostPort != 8080 {
		t.Errorf("the container has the ports %v, want that of its gateway endpoint", ports)
	}
}
