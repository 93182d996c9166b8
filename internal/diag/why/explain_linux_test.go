package why_test

import (
	"flag"
	"net/netip"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

const (
	portHidden   = 81
	portLoopback = 8081
	portOutside  = 9090
)

const trusted = "trusted link"

// scene is a kind of network.
type scene struct {
	title   string
	options map[string]string
	proxy   bool
	// internal networks can publish nothing.
	internal bool
	// policies are those of the network, each with who may reach port 80.
	policies map[string][]string
}

func scenes() []scene {
	const bridge = "com.docker.network.bridge."
	modes := func(mode string) map[string]string {
		return map[string]string{bridge + "gateway_mode_ipv4": mode, bridge + "gateway_mode_ipv6": mode}
	}
	return []scene{
		{title: "nat"},
		{title: "nat with proxy", proxy: true},
		{title: "nat-unprotected", options: modes("nat-unprotected")},
		{title: "routed", options: modes("routed")},
		{title: "icc off", options: map[string]string{bridge + "enable_icc": "false"}},
		{title: "icc off with proxy", options: map[string]string{bridge + "enable_icc": "false"}, proxy: true},
		{title: trusted, options: map[string]string{bridge + "trusted_host_interfaces": kerneltest.LanLink}},
		{title: "no masquerading", options: map[string]string{bridge + "enable_ip_masquerade": "false"}},
		{title: "internal", internal: true},
		{title: "policy for the network", policies: map[string][]string{"own": {"network:scene"}}},
		{title: "policies for clients", policies: map[string][]string{
			"neighbor": {kerneltest.NeighborIPv4, kerneltest.NeighborIPv6}, "elsewhere": {"network:elsewhere"},
		}},
		{title: "isolated", options: modes("isolated"), internal: true},
	}
}

// question is one to be asked and tried: from is as Explain has it, path where it is sent
// from.
type question struct {
	from, path string
	to         netip.AddrPort
}

// stage is a machine with a scene on it, and all questions.
type stage struct {
	*diagtest.Machine
	lan       *kerneltest.Lan
	questions []question
}

func (s scene) set(t *testing.T) *stage {
	t.Helper()
	lan := kerneltest.NewLan(t)
	bridge := map[string]string{"EnableUserlandProxy": strconv.FormatBool(s.proxy)}
	st := &stage{Machine: diagtest.NewMachine(t, lan.Host, engine.Config{Bridge: bridge}), lan: lan}
	n := st.CreateNetwork(t, engine.Network{Name: "scene", EnableIPv6: true, Internal: s.internal, Options: s.options})
	elsewhere := st.CreateNetwork(t, engine.Network{Name: "elsewhere", EnableIPv6: true})
	var ports []engine.PortBinding
	for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP} {
		if s.internal {
			break
		}
		ports = append(ports, diagtest.Binding(protocol, "", diagtest.PortWeb, diagtest.PortPublished),
			diagtest.Binding(protocol, "127.0.0.1", diagtest.PortWeb, portLoopback), diagtest.Binding(protocol, "::1", diagtest.PortWeb, portLoopback))
	}
	for name, from := range s.policies {
		fixture.OK(t, st.Engine.CreatePolicy(t.Context(), n, fixture.Must[engine.Policy](t)(engine.NewPolicy(name, "", from, "80/tcp", "80/udp"))))
	}
	paths := map[string]string{"host": lan.Host, kerneltest.NeighborIPv4: lan.Neighbor, kerneltest.NeighborIPv6: lan.Neighbor, kerneltest.RemoteIPv4: lan.Remote, kerneltest.RemoteIPv6: lan.Remote}
	if s.title != trusted && s.policies == nil { // which let in who has a certain address
		paths["outside"] = lan.Neighbor // by a link that no network trusts
	}
	var server, other *engine.Endpoint
	for name, at := range map[string]*engine.Network{"server": n, "peer": n, "other": elsewhere} {
		given := ports
		if name != "server" {
			given = nil
		}
		sb, ep := st.Attach(t, at, name, given...)
		for _, port := range []uint16{diagtest.PortWeb, portHidden} {
			kerneltest.Serve(t, sb.Namespace.Path, name, port)
		}
		paths[name] = sb.Namespace.Path
		switch name {
		case "server":
			server = ep
		case "other":
			other = ep
		}
		for _, prefix := range diagtest.Prefixes(ep) {
			lan.Expose(t, prefix)
		}
	}
	for _, path := range []string{lan.Host, lan.Neighbor, lan.Remote} {
		for _, address := range []string{kerneltest.HostIPv4, kerneltest.HostIPv6, kerneltest.NeighborIPv4, kerneltest.NeighborIPv6, kerneltest.RemoteIPv4, kerneltest.RemoteIPv6} {
			at := netip.AddrPortFrom(netip.MustParseAddr(address), portOutside).String()
			if stop, err := kerneltest.StartServer(path, "outside", at); err == nil { // else it is not its address
				t.Cleanup(stop)
			}
		}
	}
	for v6 := range 2 {
		st.ask(paths, v6 == 1, diagtest.Prefixes(server)[v6].Addr(), diagtest.Prefixes(other)[v6].Addr())
	}
	return st
}

// ask makes the questions of one IP version.
func (st *stage) ask(paths map[string]string, v6 bool, server, other netip.Addr) {
	at := func(v4, v6Text string) netip.Addr {
		if v6 {
			return netip.MustParseAddr(v6Text)
		}
		return netip.MustParseAddr(v4)
	}
	host, loopback := at(kerneltest.HostIPv4, kerneltest.HostIPv6), at("127.0.0.1", "::1")
	neighbor, remote := at(kerneltest.NeighborIPv4, kerneltest.NeighborIPv6), at(kerneltest.RemoteIPv4, kerneltest.RemoteIPv6)
	gateway := server
	for p := netip.PrefixFrom(server, map[bool]int{false: 16, true: 64}[v6]).Masked(); gateway == server; {
		gateway = p.Addr().Next()
	}
	for from, path := range paths {
		if a, err := netip.ParseAddr(from); err == nil && a.Is6() != v6 {
			continue
		}
		for _, to := range []struct {
			address netip.Addr
			port    uint16
		}{
			{loopback, diagtest.PortPublished}, {loopback, portLoopback}, {host, diagtest.PortPublished}, {host, portLoopback}, {host, portOutside}, {host, 7},
			{server, diagtest.PortWeb}, {server, portHidden}, {other, diagtest.PortWeb}, {neighbor, portOutside}, {remote, portOutside},
			{gateway, diagtest.PortPublished}, {gateway, portOutside}, {server.Next().Next().Next().Next(), diagtest.PortWeb},
		} {
			// What the neighbour and the remote machine do among themselves is not ours, and
			// a loopback is each one's own.
			_, err := netip.ParseAddr(from)
			outside := from == "outside" || err == nil
			if (to.address.IsLoopback() && from != "host") || (outside && (to.address == neighbor || to.address == remote)) {
				continue
			}
			st.questions = append(st.questions, question{from, path, netip.AddrPortFrom(to.address, to.port)})
		}
	}
}

// result is what happened, or what Explain says will happen: the source that was seen.
type result struct {
	arrives bool
	source  string
}

func (st *stage) try(q question, protocol string, patience time.Duration) result {
	answer, err := kerneltest.Ask(q.path, protocol, q.to.String(), patience)
	if err != nil {
		return result{}
	}
	_, source, _ := strings.Cut(answer, " ")
	return result{true, source}
}

var allWays = flag.Bool("ways", false, "have TestExplainedAsItIs try all ways")

// TestExplainedAsItIs sends packets from everywhere to everywhere and compares what
// happened with what Explain says, with the address that the receiver saw. Each run tries a sample of the ways, or all with -ways.
func TestExplainedAsItIs(t *testing.T) {
	kerneltest.RequireRoot(t)
	total, arrived := 0, 0
	step := kerneltest.Count(11, 3)
	number := int(kerneltest.Seed(t) % uint64(step))
	if *allWays {
		step = 1
	}
	for _, s := range scenes() {
		st := s.set(t)
		var group sync.WaitGroup
		var mu sync.Mutex
		for _, q := range st.questions {
			for _, protocol := range []string{"tcp", "udp"} {
				if number++; number%step != 0 {
					continue
				}
				said, err := why.Explain(t.Context(), st.Options(), q.from, q.to.Addr().String(), int(q.to.Port()), protocol)
				fixture.OK(t, err)
				if !said.Allowed && said.Next == "" {
					t.Errorf("%s: %s from %s to %s: does not say what to do:\n%s", s.title, protocol, q.from, q.to, diagtest.FormatSteps(said))
				}
				group.Go(func() {
					want := result{said.Allowed, said.Source}
					got := st.try(q, protocol, 400*time.Millisecond)
					fits := func() bool {
						return got == want || (got.arrives && want.arrives && want.source == "" && q.from == "outside")
					}
					if !fits() {
						got = st.try(q, protocol, kerneltest.Limit)
					}
					mu.Lock()
					defer mu.Unlock()
					total++
					if said.Allowed {
						arrived++
					}
					if !fits() {
						t.Errorf("%s: %s from %s to %s: got %+v, explained as %+v:\n%s", s.title, protocol, q.from, q.to, got, want, diagtest.FormatSteps(said))
					}
				})
			}
		}
		group.Wait()
		if t.Failed() {
			return
		}
	}
	t.Logf("%d ways tried, %d arrive", total, arrived)
	if total*step < 3000 || arrived*step < 300 {
		t.Errorf("only %d ways were tried, and %d arrived", total, arrived)
	}
}
