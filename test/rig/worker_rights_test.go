package rig_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/ipams/shared"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/plugin/plugintest"
)

// TestWhatAWorkerCanStillDo has one test for each line of the list in SECURITY.md. They run in its order, on one cluster.
func TestWhatAWorkerCanStillDo(t *testing.T) {
	tests := map[string]func(*site){
		"Read all": readsRecords, "Have other hosts explain": asksOthers, "Attach containers": attachesAnywhere, "Choose its containers' labels": choosesLabels,
		"Choose their aliases": joinsService, "Choose their MAC": choosesMAC, "Publish ports": publishesPorts, "Use any address": usesUnclaimedAddress,
		"Change or delete a service": changesHandedService, "Use up": usesUp, "Keep released": withholdsReceipts, "Lower the": lowersMTU,
		"Start a key rotation": startsRotation, "Keep unencrypted": claimsNAT, "Have other hosts send": redirectsTunnel, "Wait for other": waitsForOthers,
		"Claim any site": claimsSite,
	}
	page, err := os.ReadFile("../../.github/SECURITY.md")
	if err != nil {
		t.Fatal(err)
	}
	_, list, _ := strings.Cut(string(page), "can still do the following.\n\n")
	list, _, _ = strings.Cut(list, "\n\n")
	runSite(t, func(s *site) {
		for line := range strings.Lines(list) {
			starts := slices.Collect(maps.Keys(tests))
			i := slices.IndexFunc(starts, func(start string) bool { return strings.HasPrefix(line, "- "+start) })
			if i < 0 {
				s.t.Fatalf("no test for %q", line)
			}
			s.t.Log(starts[i])
			tests[starts[i]](s)
			delete(tests, starts[i])
		}
	}, newIPAMPlugin(t).Folder)
	for start := range tests {
		t.Errorf("SECURITY.md lacks the line %q", start)
	}
}

func readsRecords(s *site) {
	ep := s.attach(s.other, engine.Endpoint{Name: "db", Labels: map[string]string{"app": "billing"}})
	await(s.c, "the labels", func() bool {
		p := s.worker.Places(s.network.ID)[ep.ID]
		return p != nil && p.Labels["app"] == "billing"
	})
}

func asksOthers(s *site) {
	store.Handle(s.admin.Shared.Requests, "packet", func(context.Context, string, struct{}) string { return "explained" })
	to := []string{s.admin.ID()}
	answers, err := s.worker.Shared.Requests.Ask(s.t.Context(), to, map[string]struct{}{"packet": {}}, to)
	s.must(err)
	if string(answers[to[0]]) != `"explained"` {
		s.t.Errorf("the answers are %s", answers)
	}
}

// waitsForOthers shows a worker the kind of work that fails, and only an administrator the error.
func waitsForOthers(s *site) {
	mend := failWork(s.other.Host)
	wantWait(s.c, s.admin.Host, "2s", http.StatusRequestTimeout, "secret")
	if answer, _ := wantWait(s.c, s.worker.Host, "2s", http.StatusRequestTimeout, "cannot apply the test's work"); strings.Contains(answer, "secret") {
		s.t.Errorf("the answer to a worker is %s", answer)
	}
	mend()
	wantWait(s.c, s.worker.Host, "1m", http.StatusOK, `"down":[]`)
}

func attachesAnywhere(s *site) {
	if ep := s.attach(s.worker, engine.Endpoint{Name: "guest"}); s.admin.sendsTo(ep.MAC) != s.worker.Address() {
		s.t.Error("its frames go elsewhere")
	}
}

func choosesLabels(s *site) {
	s.allowCache()
	ep := s.attach(s.worker, engine.Endpoint{Name: "pretender", Labels: map[string]string{"app": "cache"}})
	await(s.c, "the policy to match", func() bool { return slices.Contains(s.admin.opened(), ep.IPv4.Addr()) })
}

func joinsService(s *site) {
	_, err := s.other.CreateEndpoint(s.t.Context(), engine.Endpoint{Name: "web", NetworkID: s.network.ID, Balanced: true})
	s.must(err)
	client, ep := s.attach(s.admin, engine.Endpoint{Name: "client"}), s.attach(s.worker, engine.Endpoint{Name: "backend", MyAliases: []string{"web"}})
	await(s.c, "the backend", func() bool {
		return slices.Contains(s.admin.Naming.Resolve(client.SandboxID, "tasks.web").Addresses, ep.IPv4.Addr())
	})
}

// Only the worker's own daemon checks that a MAC address is unused. To simulate a compromised daemon that skips the check,
// we use one that has not seen the victim's endpoint.
func choosesMAC(s *site) {
	s.worker.Uplink.SetStoreCut(true)
	victim := s.attach(s.other, engine.Endpoint{Name: "victim"})
	ep := s.worker.MustAttach(s.network, engine.Endpoint{Name: "twin", MAC: victim.MAC}).Endpoint
	s.worker.Uplink.SetStoreCut(false)
	await(s.c, "the victim's frames to go to the worker", func() bool { return s.admin.sendsTo(victim.MAC) == s.worker.Address() })
	s.must(s.worker.DeleteSandbox(s.t.Context(), s.worker.View().Sandbox(ep.SandboxID)))
	await(s.c, "its frames to return", func() bool { return s.admin.sendsTo(victim.MAC) == s.other.Address() })
}

func publishesPorts(s *site) {
	s.attach(s.worker, engine.Endpoint{Name: "shop", Service: "front", IngressPorts: []cnm.PortBinding{{Protocol: uint8(netstate.TCP), Port: 80, HostPort: 18080}}})
	await(s.c, "the port", func() bool { return s.admin.publishes(18080) && s.other.publishes(18080) })
}

// publishes reports whether the host's firewall takes connections at a service's port.
func (h siteHost) publishes(port uint16) bool {
	return slices.ContainsFunc(h.Kernel().Tables(""), func(table netstate.Table) bool {
		ingress, is := table.(netstate.Ingress)
		return is && slices.ContainsFunc(ingress.Ports, func(p netstate.IngressPort) bool { return p.Port == port && !p.Closed })
	})
}

// newIPAMPlugin starts the plugin "leases", which gives out two addresses. It closes each connection after one call,
// because an idle one would stop virtual time.
func newIPAMPlugin(t *testing.T) *plugintest.Plugin {
	p := plugintest.New(t, "leases", "IpamDriver")
	p.Answer("IpamDriver.GetDefaultAddressSpaces", `{"LocalDefaultAddressSpace":"L","GlobalDefaultAddressSpace":"G"}`)
	p.Answer("IpamDriver.RequestPool", `{"PoolID":"p1","Pool":"198.51.100.0/24"}`)
	p.Handle("IpamDriver.RequestAddress", func(w http.ResponseWriter, call plugintest.Call) {
		address := "198.51.100.2/24"
		if strings.Contains(call.Body, "com.docker.network.gateway") {
			address = "198.51.100.1/24"
		}
		_, _ = fmt.Fprintf(w, `{"Address":%q}`, address)
	})
	listener, err := net.Listen("unix", p.Socket())
	if err == nil {
		err = os.Chmod(p.Socket(), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: p, ReadHeaderTimeout: time.Minute}}
	server.Config.SetKeepAlivesEnabled(false)
	server.Start()
	t.Cleanup(server.Close)
	return p
}

// usesUnclaimedAddress also stops the worker's daemon, which would take back what the remaining tests write.
func usesUnclaimedAddress(s *site) {
	n := s.createNetwork(engine.Network{Name: "lan", IPAM: cnm.IPAMConfig{Driver: "leases"}})
	client := s.admin.MustAttach(n, engine.Endpoint{Name: "lan-client"}).Endpoint
	s.worker.Stop()
	address, mac := netip.MustParseAddr("198.51.100.7"), netstate.MAC{2, 0, 0, 0, 0, 7}
	s.must(s.put(s.gate, record.Endpoints+n.ID+"/e", cluster.RemoteEndpoint{
		Schema: cluster.RecordVersion, Node: s.gate.worker.ID, NetworkID: n.ID, Name: cnm.YieldedName("any", "e"), Names: []string{"squatter"},
		Addresses: []netip.Addr{address}, MAC: mac, Host: s.worker.Address(),
	}))
	await(s.c, "packets for the address to go to the worker", func() bool {
		return s.admin.sendsTo(mac) == s.worker.Address() && slices.Contains(s.admin.Naming.Resolve(client.SandboxID, "squatter").Addresses, address) &&
			slices.ContainsFunc(s.admin.observed().Neighbors, func(n netstate.Neighbor) bool { return n.IP == address && n.MAC == mac })
	})
}

func changesHandedService(s *site) {
	id, node := s.serviceOf("web"), s.gate.worker.ID
	s.must(s.other.Shared.HandOver(s.t.Context(), s.network.ID, id, node))
	client, vip := s.attach(s.admin, engine.Endpoint{Name: "visitor"}), s.admin.Places(s.network.ID)[id].Addresses[0]
	balanced := func() bool {
		return slices.ContainsFunc(s.admin.Kernel().Tables(s.admin.View().Sandbox(client.SandboxID).Namespace.Path), func(table netstate.Table) bool {
			b, is := table.(netstate.Balancers)
			return is && len(b.Except(netstate.Balancers{})[vip]) > 0
		})
	}
	await(s.c, "the VIP", balanced)
	ports, err := json.Marshal([]cnm.PortBinding{{Protocol: uint8(netstate.TCP), Port: 80, HostPort: 18081}})
	s.must(err)
	s.must(s.put(s.gate, s.keyOf(id), s.edited(s.keyOf(id), fmt.Sprintf(`{"ingressPorts":%s}`, ports))))
	await(s.c, "its new port", func() bool { return s.admin.publishes(18081) })
	s.must(s.gate.Update(s.t.Context(), func(tx cnm.Tx) error { return tx.Delete(s.keyOf(id)) }))
	await(s.c, "its deletion", func() bool {
		return !balanced() && !s.admin.publishes(18081) && s.admin.Places(s.network.ID)[id] == nil
	})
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
	await(s.c, "all but the worker", func() bool {
		release, done, err := s.other.Shared.Acks.Released(s.t.Context(), s.network.ID, ep.ID, ep.IPv4.Addr())
		unaware, unawareErr := s.other.Shared.Acks.Unaware(s.t.Context(), release, false)
		s.must(errors.Join(err, unawareErr))
		return done && slices.Equal(unaware, []string{s.gate.worker.ID})
	})
}

// report changes the worker's host record, and waits until the first administrator has it.
func (s *site) report(change string, has func(cluster.Host) bool) {
	key := record.Hosts + s.gate.worker.ID
	s.must(s.put(s.gate, key, s.edited(key, change)))
	await(s.c, change, func() bool { return slices.ContainsFunc(s.admin.Shared.Others(), has) })
}

func lowersMTU(s *site) {
	client := s.attach(s.admin, engine.Endpoint{Name: "bulk"})
	mtu := func() int {
		parts, err := s.admin.Kernel().Observe(s.t.Context(), s.admin.View().Sandbox(client.SandboxID).Namespace.Path)
		s.must(err)
		for _, p := range parts {
			if i := slices.IndexFunc(p.Links, func(l netstate.Link) bool { return l.MAC == client.MAC }); i >= 0 {
				return p.Links[i].MTU
			}
		}
		return 0
	}
	before := mtu()
	s.report(`{"mtu":1400}`, func(h cluster.Host) bool { return h.MTU == 1400 })
	await(s.c, "a container's MTU to fall", func() bool { return mtu() == before-100 })
}

func startsRotation(s *site) {
	s.createNetwork(encryptedNetwork())
	before := map[siteHost]netstate.PublicKey{s.admin: s.admin.Self().Keys[0].Key, s.other: s.other.Self().Keys[0].Key}
	s.report(`{"rotation":7}`, func(h cluster.Host) bool { return h.Rotation == 7 })
	for h, was := range before {
		await(s.c, "a new key", func() bool {
			own := h.View().Self().WireGuard[0]
			return own.PublicKey != was && len(wireGuardLinks(h.Kernel())[own.Name].Peers) > 0
		})
	}
}

// claimsNAT also shows that containers still join the networks that exist.
func claimsNAT(s *site) {
	s.report(`{"reach":{"nat":true}}`, cluster.Host.BehindNAT)
	if _, err := s.admin.CreateNetwork(s.t.Context(), engine.Network{Name: "plain", Driver: "overlay", EnableIPv4: true, Internal: true}); !errors.Is(err, cnm.Unsupported) {
		s.t.Errorf("a new network: %v", err)
	}
	s.attach(s.admin, engine.Endpoint{Name: "undeterred"})
}

// redirectsTunnel checks the forwarding entry. TestWorkerRedirectsPings in test/hosts receives the packets.
func redirectsTunnel(s *site) {
	target := netip.MustParseAddr("203.0.113.9")
	s.report(fmt.Sprintf(`{"address":%q,"reach":{"addresses":[%[1]q]}}`, target), func(h cluster.Host) bool { return h.Address == target && !h.BehindNAT() })
	for id, p := range s.admin.Places(s.network.ID) {
		if p.Name == "guest" {
			s.must(s.put(s.gate, s.keyOf(id), s.edited(s.keyOf(id), fmt.Sprintf(`{"host":%q}`, target))))
		}
	}
	await(s.c, "the entry", func() bool {
		return slices.ContainsFunc(s.admin.observed().Forwards, func(f netstate.Forward) bool { return f.Host == target })
	})
}
