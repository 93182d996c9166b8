package suggest

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork/httpapi"
)

func TestPolicies(t *testing.T) {
	selector := map[string]string{"app": "build"}
	container := func(name, network, address string) httpapi.FlowEnd {
		return httpapi.FlowEnd{Name: name, Container: name, Network: network, Address: netip.MustParseAddr(address), Selector: map[string]string{"app": name}}
	}
	outside := func(address string, names ...string) httpapi.FlowEnd {
		return httpapi.FlowEnd{Name: append(names, address)[0], Address: netip.MustParseAddr(address), Domains: names}
	}
	builder, backend := container("build", "ci", "10.1.0.2"), container("cache1", "ci", "10.1.0.4")
	builder.SelectedIn, backend.Service = []string{"ci"}, "cache"
	flow := func(from, to httpapi.FlowEnd, protocol string, port uint16) httpapi.Flow {
		return httpapi.Flow{From: from, To: to, Protocol: protocol, Port: port, Verdict: httpapi.FlowAllowed}
	}
	dropped := flow(builder, outside("192.0.2.66"), "tcp", 22)
	dropped.Verdict = httpapi.FlowDropped
	got := Policies(Input{
		For: selector, Name: Name(selector), Networks: []string{"ci", "other"},
		Egress: []httpapi.Policy{
			{Name: "watch", Network: "ci", PolicyRule: httpapi.PolicyRule{Egress: &httpapi.EgressRule{Audit: true, Allow: []string{"kept.example.org"}}}},
			{Name: "web", Network: "ci", PolicyRule: httpapi.PolicyRule{Egress: &httpapi.EgressRule{For: map[string]string{"app": "web"}, Audit: true, Allow: []string{"all"}}}},
		},
		Flows: []httpapi.Flow{
			flow(builder, outside("192.0.2.1", "a.example.org", "b.example.org"), "tcp", 443),
			flow(builder, outside("10.9.0.1", "git.corp.example"), "tcp", 22),
			flow(builder, outside("2001:db8::1"), "icmp", 0),
			flow(builder, outside("192.0.2.2", "*.example.org", "*", "all", "0.0.0.0", "a=b.example"), "udp", 123),
			flow(builder, outside("192.0.2.4", "statsd.example.org"), "udp", 8125),
			flow(builder, outside("192.0.2.53"), "udp", 53),
			flow(builder, outside("192.0.2.3"), "47", 0),
			flow(builder, httpapi.FlowEnd{Name: "a.example.org"}, httpapi.FlowLookup, 0),
			flow(builder, httpapi.FlowEnd{Name: "unused.example.org"}, httpapi.FlowLookup, 0),
			flow(builder, container("db", "ci", "10.1.0.3"), "tcp", 5432),
			flow(builder, backend, "tcp", 80),
			flow(builder, container("far", "unknown", "10.2.0.2"), "tcp", 80),
			flow(builder, container("near", "other", "10.3.0.2"), "tcp", 80),
			{From: builder, To: httpapi.FlowEnd{Name: "_ldap._tcp.example.org"}, Protocol: httpapi.FlowLookup, RecordType: "SRV", Verdict: httpapi.FlowAllowed},
			flow(container("web", "ci", "10.1.0.5"), builder, "tcp", 80),
			flow(container("web", "ci", "10.1.0.5"), builder, "tcp", 81),
			flow(outside("192.0.2.9"), builder, "udp", 90),
			dropped,
		},
	})
	want := Suggestion{
		Declaration: httpapi.Declaration{Networks: map[string]httpapi.DeclaredNetwork{"ci": {External: true, Policies: map[string]httpapi.DeclaredPolicy{
			"build-egress": {Egress: &httpapi.EgressRule{For: selector, Allow: []string{
				"10.2.0.2:80/tcp", "10.9.0.1:22/tcp", "192.0.2.2:123/udp", "[2001:db8::1]:icmp", "a.example.org:443/tcp", "app=db:5432/tcp",
				"b.example.org:443/tcp", "git.corp.example:22/tcp", "kept.example.org", "lookup:_ldap._tcp.example.org", "network:other,app=near:80/tcp", "service:cache:80/tcp",
				"statsd.example.org:8125/udp",
			}}},
			"build-ingress":   {To: selector, From: []string{"app=web"}, Ports: []string{"80/tcp", "81/tcp"}},
			"build-ingress-2": {To: selector, From: []string{"192.0.2.9"}, Ports: []string{"90/udp"}},
		}}}},
		Notes: []string{
			"far is allowed by its address 10.2.0.2, which may change",
			"includes the destinations of the audit policy watch.ci",
			"not allowed: build to 192.0.2.66 (22/tcp), which was dropped",
			"not allowed: protocol 47 to 192.0.2.3, which needs a destination without ports",
			"not allowed: the DNS server 192.0.2.53:53/udp; allowed names resolve without it",
			"not allowed: unused.example.org, which was looked up without a connection",
			"restart build after you apply this, unless it resolves statsd.example.org again: earlier DNS answers open no address",
		},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	if empty := Policies(Input{For: selector, Networks: []string{"ci"}, Flows: []httpapi.Flow{dropped}}); len(empty.Networks) > 0 {
		t.Errorf("drops alone suggest %+v", empty)
	}
}
