package diagtest

import (
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

// The container of a [Host] has PortWeb, which is published as PortPublished.
const (
	PortWeb       = 80
	PortPublished = 8080
)

// Host is a machine with a network, a container and a published port, on which all is
// well.
type Host struct {
	*Machine
	LAN     *kerneltest.Lan
	Network *engine.Network
	Sandbox *engine.Sandbox
}

// NewHost creates a healthy host on a LAN with a name server.
func NewHost(t *testing.T) *Host {
	t.Helper()
	lan := kerneltest.NewLan(t)
	h := &Host{Machine: NewMachine(t, lan.Host, engine.Config{}), LAN: lan}
	lan.Route(t, "", "0.0.0.0/0", kerneltest.NeighborIPv4, kerneltest.LanLink)

	h.Network = h.CreateNetwork(t, engine.Network{Name: "web", EnableIPv6: true})
	h.Sandbox, _ = h.Attach(t, h.Network, "web",
		Binding(netstate.TCP, "", PortWeb, PortPublished), Binding(netstate.UDP, "", PortWeb, PortPublished))

	ServeNames(t, lan.Neighbor, kerneltest.NeighborIPv4)
	h.WriteResolvConf(t, "nameserver "+kerneltest.NeighborIPv4+"\n")

	// Remove two traces of the test environment that the doctor would notice: the owner's mark in the LAN link's
	// alias, and the filtering of bridged traffic if the machine has loaded br_netfilter.
	Shell(t, h.Namespace, "ip link set lan0 alias ''; for f in /proc/sys/net/bridge/bridge-nf-call-ip*tables; do [ ! -e $f ] || echo 0 > $f; done")
	return h
}

// ServeNames starts a name server that gives an empty answer to every query.
func ServeNames(t testing.TB, namespace, address string) {
	t.Helper()
	var conn net.PacketConn
	fixture.OK(t, kerneltest.Do(namespace, func() (err error) {
		conn, err = net.ListenPacket("udp", address+":53")
		return err
	}))

	var group sync.WaitGroup
	t.Cleanup(func() {
		fixture.OK(t, conn.Close())
		group.Wait()
	})
	group.Go(func() {
		message := make([]byte, 512)
		for {
			n, from, err := conn.ReadFrom(message)
			if err != nil {
				return
			}
			message[2] |= 0x80 // the header's QR bit turns the query into a response
			_, _ = conn.WriteTo(message[:n], from)
		}
	})
}

// WriteResolvConf replaces the host's resolv.conf.
func (h *Host) WriteResolvConf(t testing.TB, text string) {
	t.Helper()
	fixture.OK(t, os.WriteFile(filepath.Join(h.RunDir, "resolv.conf"), []byte(text), 0o644))
}

// Bridge returns the name of the network's bridge.
func (h *Host) Bridge() string { return "br-" + h.Network.ID[:12] }

// Pool returns the network's IPv4 subnet.
func (h *Host) Pool() netip.Prefix {
	return h.Network.Subnets4[0].Pool.Prefix
}
