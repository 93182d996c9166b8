package hosts_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/ipams/shared"
	"github.com/docker/libnetwork/internal/netstate"
)

// TestWhatAWorkerCanStillDo has one test for each line of the list in SECURITY.md. They run in its order, on one cluster.
func TestWhatAWorkerCanStillDo(t *testing.T) {
	tests := map[string]func(*site){
		"Read all": readsRecords, "Have other hosts explain": asksOthers, "Attach containers": attachesAnywhere, "Choose its containers' labels": choosesLabels,
		"Choose their aliases": joinsService, "Choose their MAC": choosesMAC, "Publish ports": publishesPorts, "Use any address": usesUnclaimedAddress,
		"Change or delete a service": changesHandedService, "Use up": usesUp, "Keep released": withholdsReceipts, "Lower the": lowersMTU,
		"Start a key rotation": startsRotation, "Keep unencrypted": claimsNAT, "Have other hosts send": redirectsTunnel,
	}
	page, err := os.ReadFile("../../SECURITY.md")
	if err != nil {
		t.Fatal(err)
	}
	_, list, _ := strings.Cut(string(page), "Each line is a test.\n\n")
	list, _, _ = strings.Cut(list, "\n\n")
	s := newSite(t)
	for line := range strings.Lines(list) {
		starts := slices.Collect(maps.Keys(tests))
		i := slices.IndexFunc(starts, func(start string) bool { return strings.HasPrefix(line, "- "+start) })
		if i < 0 {
			t.Fatalf("no test for %q", line)
		}
		t.Log(starts[i])
		tests[starts[i]](s)
		delete(tests, starts[i])
	}
	for start := range tests {
		t.Errorf("SECURITY.md lacks the line %q", start)
	}
}

func readsRecords(s *site) {
	ep := s.attach(s.other, engine.Endpoint{Name: "db", Labels: map[string]string{"team": "billing"}})
	await(s.t, "the labels", func() bool {
		p := s.worker.Places(s.network.ID)[ep.ID]
		return p != nil && p.Labels["team"] == "billing"
	})
}

func asksOthers(s *site) {
	s.admin.Shared.Answer(func(context.Context, cluster.Question) any { return "explained" })
	to := []string{s.admin.ID()}
	answers, err := s.worker.Shared.Ask(s.t.Context(), to, map[string]struct{}{"packet": {}}, to)
	if s.must(err); string(answers[to[0]]) != `"explained"` {
		s.t.Errorf("the answers are %s", answers)
	}
}

func attachesAnywhere(s *site) {
	if ep := s.attach(s.worker, engine.Endpoint{Name: "guest"}); s.admin.sendsTo(ep.MAC) != s.worker.config.Address {
		s.t.Error("its frames go elsewhere")
	}
}

func choosesLabels(s *site) {
	s.allowCache()
	ep := s.attach(s.worker, engine.Endpoint{Name: "pretender", Labels: map[string]string{"app": "cache"}})
	await(s.t, "the policy to match", func() bool { return slices.Contains(s.admin.opened(), ep.IPv4.Addr()) })
}

func joinsService(s *site) {
	_, err := s.other.CreateEndpoint(s.t.Context(), engine.Endpoint{Name: "web", NetworkID: s.network.ID, Balanced: true})
	s.must(err)
	client, ep := s.attach(s.admin, engine.Endpoint{Name: "client"}), s.attach(s.worker, engine.Endpoint{Name: "backend", MyAliases: []string{"web"}})
	await(s.t, "the backend", func() bool {
		return slices.Contains(s.admin.Naming.Resolve(client.SandboxID, "tasks.web").Addresses, ep.IPv4.Addr())
	})
}

func choosesMAC(s *site) {
	victim := s.attach(s.other, engine.Endpoint{Name: "victim"})
	ep := s.attach(s.worker, engine.Endpoint{Name: "twin", MAC: victim.MAC})
	await(s.t, "the twin", func() bool { p := s.admin.Places(s.network.ID)[ep.ID]; return p != nil && p.MAC == victim.MAC })
}

func publishesPorts(s *site) {
	s.attach(s.worker, engine.Endpoint{Name: "shop", Service: "front", IngressPorts: []cnm.PortBinding{{Protocol: uint8(netstate.TCP), Port: 80, HostPort: 18080}}})
	await(s.t, "the port", func() bool { return len(s.admin.IngressPorts(s.network.ID, "front")) == 1 })
}

// usesUnclaimedAddress also stops the worker's daemon, which would take back what the remaining tests write.
func usesUnclaimedAddress(s *site) {
	s.worker.Close()
	subnets := []cnm.Subnet{{Pool: cnm.Pool{ID: "leased", Prefix: netip.MustParsePrefix("198.51.100.0/24")}}}
	s.must(s.put(s.store, record.Networks+"lan", cnm.Network{Schema: cluster.RecordVersion, ID: "lan", IPAM: cnm.IPAMConfig{Driver: cnm.DHCP}, Subnets4: subnets}))
	s.must(s.put(s.gate, record.Endpoints+"lan/e", cluster.Place{
		Schema: cluster.RecordVersion, Node: s.gate.worker.ID, NetworkID: "lan", Name: cluster.YieldedName("any", "e"), Addresses: []netip.Addr{netip.MustParseAddr("198.51.100.7")},
	}))
	await(s.t, "the address", func() bool { return s.admin.Shared.Holder("lan", netip.MustParseAddr("198.51.100.7")) != nil })
}

func changesHandedService(s *site) {
	id, node := s.serviceOf("web"), s.gate.worker.ID
	s.must(s.other.Shared.HandOver(s.t.Context(), s.network.ID, id, node, false, func(tx cnm.Tx, p *cluster.Place) error {
		return shared.Transfer(tx, s.network.Subnets4[0].Pool.ID, p.Addresses[0], node)
	}))
	s.must(s.put(s.gate, s.keyOf(id), s.edited(s.keyOf(id), `{"healthCheck":"tcp:1"}`)))
	await(s.t, "the check", func() bool { p := s.admin.Places(s.network.ID)[id]; return p != nil && p.HealthCheck == "tcp:1" })
	s.must(s.gate.Update(s.t.Context(), func(tx cnm.Tx) error { return tx.Delete(s.keyOf(id)) }))
	await(s.t, "its deletion", func() bool { return s.admin.Places(s.network.ID)[id] == nil })
}

func usesUp(s *site) {
	pool, address := s.network.Subnets4[0].Pool, s.network.Subnets4[0].Pool.Prefix.Addr()
	for range 100 {
		address = address.Next()
	}
	s.must(s.gate.Update(s.t.Context(), func(tx cnm.Tx) error { return shared.Transfer(tx, pool.ID, address, s.gate.worker.ID) }))
	s.must(s.put(s.gate, "global/known/ballast/"+s.gate.worker.ID, make([]byte, 64<<10)))
	if _, err := s.admin.CreateEndpoint(s.t.Context(), engine.Endpoint{NetworkID: s.network.ID, Name: "guest"}); !errors.Is(err, cnm.Exists) {
		s.t.Errorf("a name of the worker: %v", err)
	}
	if _, err := s.admin.CreateEndpoint(s.t.Context(), engine.Endpoint{NetworkID: s.network.ID, Name: "late", IPv4: netip.PrefixFrom(address, pool.Prefix.Bits())}); !errors.Is(err, cnm.Exists) {
		s.t.Errorf("an address of the worker: %v", err)
	}
}

func withholdsReceipts(s *site) {
	ep := s.attach(s.other, engine.Endpoint{Name: "brief"})
	s.must(s.other.DeleteSandbox(s.t.Context(), s.other.View().Sandbox(ep.SandboxID)))
	await(s.t, "all but the worker", func() bool {
		release, done, err := s.other.Shared.Released(s.t.Context(), s.network.ID, ep.ID, ep.IPv4.Addr())
		unaware, unawareErr := s.other.Shared.Unaware(s.t.Context(), release, false)
		s.must(errors.Join(err, unawareErr))
		return done && slices.Equal(unaware, []string{s.gate.worker.ID})
	})
}

// report changes the worker's host record, and waits until the first administrator has it.
func (s *site) report(change string, has func(cluster.Host) bool) {
	key := record.Hosts + s.gate.worker.ID
	s.must(s.put(s.gate, key, s.edited(key, change)))
	await(s.t, change, func() bool { return slices.ContainsFunc(s.admin.Shared.Others(), has) })
}

func lowersMTU(s *site) {
	s.report(`{"mtu":1400}`, func(h cluster.Host) bool { return h.MTU == 1400 })
}

func startsRotation(s *site) {
	s.report(`{"rotation":7}`, func(h cluster.Host) bool { return h.Rotation == 7 })
}

// claimsNAT also shows that containers still join the networks that exist.
func claimsNAT(s *site) {
	s.report(`{"reach":{"nat":true}}`, cluster.Host.BehindNAT)
	if _, err := s.admin.CreateNetwork(s.t.Context(), engine.Network{Name: "plain", Driver: "overlay", EnableIPv4: true, Internal: true}); !errors.Is(err, cnm.Unsupported) {
		s.t.Errorf("a new network: %v", err)
	}
	s.attach(s.admin, engine.Endpoint{Name: "undeterred"})
}

func redirectsTunnel(s *site) {
	target := netip.MustParseAddr("203.0.113.9")
	s.report(fmt.Sprintf(`{"address":%q,"reach":{"addresses":[%[1]q]}}`, target), func(h cluster.Host) bool { return h.Address == target && !h.BehindNAT() })
	for id, p := range s.admin.Places(s.network.ID) {
		if p.Name == "guest" {
			s.must(s.put(s.gate, s.keyOf(id), s.edited(s.keyOf(id), fmt.Sprintf(`{"host":%q}`, target))))
		}
	}
	await(s.t, "the entry", func() bool {
		return slices.ContainsFunc(s.admin.observed().Forwards, func(f netstate.Forward) bool { return f.Host == target })
	})
}
