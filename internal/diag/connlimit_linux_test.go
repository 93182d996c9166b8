package diag_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

// testLimit is 13 shards of 13 connections, of which 3 are reserved for TCP.
const testLimit, testReserve = 169, 39

// flood sends a datagram to each of twice as many ports as the limit allows, at the addresses in turn.
func flood(t testing.TB, namespace string, to ...netip.Addr) {
	t.Helper()
	fixture.OK(t, kerneltest.Do(namespace, func() error {
		for i := range 2 * testLimit {
			conn, err := net.DialUDP("udp", &net.UDPAddr{Port: 10000 + i}, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to[i%len(to)], uint16(20000+i))))
			if err != nil {
				return err
			}
			_, err = conn.Write(nil)
			if err := errors.Join(err, conn.Close()); err != nil {
				return err
			}
		}
		return nil
	}))
}

// limitedHost has a dual-stack network with the container "server", whose port is published.
type limitedHost struct {
	*diagtest.Host
	t      *testing.T
	server *engine.Container
}

func newLimitedHost(t *testing.T, config engine.Config, bridgeNetfilter int) *limitedHost {
	lan := kerneltest.NewLan(t)
	h := &limitedHost{Host: &diagtest.Host{Machine: diagtest.NewMachine(t, lan.Host, config), LAN: lan}, t: t}
	diagtest.Shell(t, h.Namespace, fmt.Sprintf("sysctl --ignore net.bridge.bridge-nf-call-iptables=%d net.bridge.bridge-nf-call-ip6tables=%[1]d", bridgeNetfilter))
	h.Network = fixture.Must[*engine.Network](t)(h.Engine.EnsureNetwork(t.Context(), "app", engine.WithIPv6()))
	h.server = h.add("server", engine.WithNetwork(h.Network, engine.WithService("api")), engine.Publish("8080:80/udp"))
	kerneltest.Serve(t, h.server.Namespace(), "server", diagtest.PortWeb)
	kerneltest.Serve(t, lan.Neighbor, "lan", diagtest.PortWeb)
	return h
}

func (h *limitedHost) add(name string, options ...engine.ContainerOption) *engine.Container {
	return fixture.Must[*engine.Container](h.t)(h.Engine.AddContainer(h.t.Context(), name, options...))
}

func onLan() []netip.Addr {
	return []netip.Addr{netip.MustParseAddr(kerneltest.NeighborIPv4), netip.MustParseAddr(kerneltest.NeighborIPv6)}
}

// wantConnects tries TCP and UDP at each address.
func (h *limitedHost) wantConnects(who, namespace string, to []netip.Addr, want bool) {
	h.t.Helper()
	wait := map[bool]time.Duration{true: kerneltest.Limit, false: 60 * time.Millisecond}[want]
	for _, address := range to {
		for _, protocol := range []string{"tcp", "udp"} {
			if _, err := kerneltest.Ask(namespace, protocol, netip.AddrPortFrom(address, diagtest.PortWeb).String(), wait); (err == nil) != want {
				h.t.Errorf("%s to %s by %s: got %v, want a connection: %t", who, address, protocol, err, want)
			}
		}
	}
}

func (h *limitedHost) drops(container string) float64 {
	return gather(h.t, h.Options())["libnetwork_conntrack_limit_drops_total{container="+container+"}"]
}

// entries counts the tracked TCP and UDP connections. The host also tracks its own IGMP reports, for some seconds after a bridge is up.
func (h *limitedHost) entries() int {
	var listed []byte
	fixture.OK(h.t, kerneltest.Do(h.Namespace, func() (err error) {
		listed, err = exec.Command("sh", "-ec", "{ conntrack --dump --family ipv4; conntrack --dump --family ipv6; } | grep -E '^(tcp|udp) '").Output()
		return err
	}))
	return bytes.Count(listed, []byte("\n"))
}

func (h *limitedHost) why(from, to string) httpapi.Explanation {
	return fixture.Must[httpapi.Explanation](h.t)(why.Explain(h.t.Context(), h.Options(), from, to, diagtest.PortWeb, "tcp"))
}

// openEcho returns a function that checks a TCP connection from a namespace to the LAN.
func (h *limitedHost) openEcho(namespace string) func(when string) {
	var listener net.Listener
	var client net.Conn
	fixture.OK(h.t, kerneltest.Do(h.LAN.Neighbor, func() (err error) { listener, err = net.Listen("tcp", ":7"); return err }))
	fixture.OK(h.t, kerneltest.Do(namespace, func() (err error) { client, err = net.Dial("tcp", kerneltest.NeighborIPv4+":7"); return err }))
	server := fixture.Must[net.Conn](h.t)(listener.Accept())
	// The host would reset a keepalive that the server sends while the conntrack entry is missing.
	fixture.OK(h.t, server.(*net.TCPConn).SetKeepAlive(false))
	h.t.Cleanup(func() { _, _, _ = listener.Close(), client.Close(), server.Close() })
	go func() { _, _ = io.Copy(server, struct{ io.Reader }{server}) }()
	return func(when string) {
		h.t.Helper()
		_, sending := client.Write([]byte{1})
		deadline := client.SetDeadline(time.Now().Add(kerneltest.Limit))
		if _, err := client.Read([]byte{0}); errors.Join(sending, deadline, err) != nil {
			h.t.Errorf("the open connection %s: %v", when, errors.Join(sending, deadline, err))
		}
	}
}

func TestConnectionLimit(t *testing.T) {
	for backend, bridgeNetfilter := range map[string]int{"nftables": 0, "iptables": 1} {
		t.Run(backend, func(t *testing.T) {
			t.Parallel()
			config := engine.Config{Firewall: backend, ConntrackLimit: testLimit}
			h := newLimitedHost(t, config, bridgeNetfilter)
			hog := h.add("hog", engine.WithNetwork(h.Network))
			h.wantConnects("the container", hog.Namespace(), onLan(), true)
			diagtest.Shell(t, h.Namespace, "conntrack --flush")
			wantEcho := h.openEcho(hog.Namespace())
			flood(t, hog.Namespace(), onLan()...)
			fixture.OK(t, kerneltest.Do(hog.Namespace(), func() error {
				for range testReserve - 1 {
					conn, err := net.DialTimeout("tcp", kerneltest.NeighborIPv4+":7", kerneltest.Limit)
					if err != nil {
						return err
					}
					t.Cleanup(func() { _ = conn.Close() })
				}
				return nil
			}))
			if got, drops := h.entries(), h.drops("hog"); got != testLimit || drops != testLimit+testReserve {
				t.Errorf("the host tracks %d connections and has dropped %v, want %d and %d more", got, drops, testLimit, testReserve)
			}
			h.wantConnects("the container at its limit", hog.Namespace(), onLan(), false)
			wantEcho("at the limit")
			h.wantConnects("its neighbour", h.server.Namespace(), onLan(), true)
			h.wantConnects("the host", h.Namespace, onLan(), true)
			if e := h.why("hog", kerneltest.NeighborIPv4); e.Outcome != httpapi.OutcomeDropped || !strings.Contains(fmt.Sprint(e.Steps), "at its limit of 169") {
				t.Errorf("why at the limit: %+v", e)
			}
			if bridgeNetfilter == 0 {
				h.wantConnects("what conntrack does not see", hog.Namespace(), h.server.Addresses(), true)
			}
			_, err := kerneltest.Ask(hog.Namespace(), "tcp", netip.AddrPortFrom(h.server.Addresses()[0], diagtest.PortWeb).String(), kerneltest.Limit)
			if e := h.why("hog", "server"); !e.Allowed || err != nil {
				t.Errorf("TCP on the fast path: %v; why: %+v", err, e)
			}
			if e := fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), h.Options(), "hog", "server", diagtest.PortWeb, "udp")); e.Allowed != (bridgeNetfilter == 0) {
				t.Errorf("why within the network, by UDP: %+v", e)
			}
			if found := h.Examine(t)["connection-limit"]; len(found) != 1 || !diagtest.HasFinding(found, httpapi.LevelWarning, `container "hog" has reached its limit`) {
				t.Errorf("doctor: %+v", found)
			}

			h.Engine.Close()
			h.Open(t, config)
			h.wantConnects("the container after a restart", hog.Namespace(), onLan()[:1], false)
			diagtest.Shell(t, h.Namespace, "conntrack --delete --proto tcp --orig-port-dst 7")
			flood(t, hog.Namespace(), netip.MustParseAddr(kerneltest.HostIPv4))
			wantEcho("that has lost its conntrack entry")

			diagtest.Shell(t, h.Namespace, "conntrack --delete --proto udp; conntrack --delete --family ipv6 --proto udp || true")
			h.wantConnects("the container after its flows have ended", hog.Namespace(), onLan(), true)
		})
	}
}

// TestConnectionLimitOnEachPath floods by one path at a time, each from a new container.
func TestConnectionLimitOnEachPath(t *testing.T) {
	config := engine.Config{ConntrackLimit: testLimit, Shared: memory.New()}
	config.SetAddress(kerneltest.HostIPv4)
	h := newLimitedHost(t, config, 1)
	second := fixture.Must[*engine.Network](t)(h.Engine.EnsureNetwork(t.Context(), "second"))
	overlay := fixture.Must[*engine.Network](t)(h.Engine.EnsureNetwork(t.Context(), "overlay", engine.WithDriver("overlay"), engine.WithOption("encrypted", "false")))
	peer, inSecond := h.add("peer", engine.WithNetwork(overlay)), h.add("second", engine.WithNetwork(second))
	vip := fixture.Must[engine.Resolution](t)(h.Engine.Resolve(h.server.Sandbox().ID, "api")).Addresses
	host := []netip.Addr{netip.MustParseAddr(kerneltest.HostIPv4), netip.MustParseAddr(kerneltest.HostIPv6)}
	for _, c := range []struct {
		name     string
		networks []*engine.Network
		to       []netip.Addr
	}{
		{"host", []*engine.Network{h.Network}, host},
		{"neighbour", []*engine.Network{h.Network}, h.server.Addresses()},
		{"vip", []*engine.Network{h.Network}, vip},
		{"overlay", []*engine.Network{overlay}, []netip.Addr{peer.Addresses()[0], onLan()[0]}},
		{"two-networks", []*engine.Network{h.Network, second}, []netip.Addr{h.server.Addresses()[0], inSecond.Addresses()[0]}},
	} {
		var options []engine.ContainerOption
		for _, n := range c.networks {
			options = append(options, engine.WithNetwork(n))
		}
		hog := h.add(c.name, options...)
		fixture.OK(t, h.Engine.WaitIdle(t.Context()))
		for range kerneltest.Poll(kerneltest.Limit) { // the first packets may wait for neighbour discovery
			flood(t, hog.Namespace(), c.to...)
			if h.drops(c.name) > 0 {
				break
			}
		}
		tracked, open := fixture.Must[map[netip.Addr]int](t)(h.Engine.Tracked(t.Context(), 0)), 0
		for _, address := range hog.Addresses() {
			open += tracked[address]
		}
		if open > testLimit || h.drops(c.name) == 0 {
			t.Errorf("%s: the host tracks %d connections of the container, and has dropped %v", c.name, open, h.drops(c.name))
		}
	}
}

func TestClientsOfABusyServerAreNotLimited(t *testing.T) {
	h := newLimitedHost(t, engine.Config{ConntrackLimit: testLimit}, 1)
	published := netip.AddrPortFrom(netip.MustParseAddr(kerneltest.HostIPv4), 8080)
	for i := range 2 * testLimit {
		if _, err := kerneltest.Ask(h.LAN.Neighbor, "udp", published.String(), kerneltest.Limit); err != nil {
			t.Fatalf("client %d: %v", i, err)
		}
	}
	h.wantConnects("the server", h.server.Namespace(), onLan(), true)
	if found := h.Examine(t)["connection-limit"]; h.entries() <= testLimit || !diagtest.HasFinding(found, httpapi.LevelOK, "no container is near") {
		t.Errorf("with %d connections of clients, doctor says %+v", h.entries(), found)
	}
}

func TestConnectionLimitFollowsTheSetting(t *testing.T) {
	h := newLimitedHost(t, engine.Config{}, 0)
	size := fixture.Must[int](t)(strconv.Atoi(strings.TrimSpace(string(fixture.Must[[]byte](t)(os.ReadFile("/proc/sys/net/netfilter/nf_conntrack_max"))))))
	if got := fixture.Must[netstate.ConnectionLimit](t)(h.Engine.ConnectionLimit(t.Context())).Limit; got > size/2 || got < size*48/100 {
		t.Errorf("the default limit is %d of %d entries", got, size)
	}
	h.Engine.Close()
	h.Open(t, engine.Config{ConntrackLimit: testLimit})
	h.wantConnects("the container", h.server.Namespace(), onLan(), true)
	flood(t, h.server.Namespace(), onLan()...)
	if h.drops("server") == 0 {
		t.Error("a lower limit does not apply to a running container")
	}
	h.Engine.Close()
	h.Open(t, engine.Config{ConntrackLimit: -1})
	flood(t, h.server.Namespace(), onLan()...)
	if h.entries() < 2*testLimit {
		t.Errorf("without a limit the host tracks only %d connections", h.entries())
	}
	if found := h.Examine(t)["connection-limit"]; !diagtest.HasFinding(found, httpapi.LevelInfo, "there is no connection limit") {
		t.Errorf("doctor: %+v", found)
	}
}
