package rig

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

// tunnels indexes the kernel objects that decide where a host's tunnelled frames go, and which ones it accepts.
type tunnels struct {
	parts     []netstate.Part
	links     map[string]netstate.Link
	byVNI     map[int]netstate.Link
	forwards  map[netstate.Forward]netip.Addr // by link and MAC
	neighbors map[netstate.Neighbor]netstate.MAC
	admitted  map[netstate.Intent]bool
	wireGuard map[string]netstate.Encryption
	// peerLinks has each WireGuard link with the link names of its peers' keys, and bySource the peers of sendLink.
	peerLinks map[[2]string]bool
	bySource  map[netip.Addr]wireGuardPeer
	encrypted netip.Prefix
	// sendLink is the WireGuard link that encrypted frames are routed to, and source its address.
	sendLink string
	source   netip.Addr
}

// wireGuardPeer is a peer with the name of the link that has its key, which is slow to derive.
type wireGuardPeer struct {
	netstate.WireGuardPeer
	link string
}

func (m *machine) state() *tunnels {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.tunnels != nil {
		return m.tunnels
	}
	t := &tunnels{
		links: make(map[string]netstate.Link), byVNI: make(map[int]netstate.Link), forwards: make(map[netstate.Forward]netip.Addr),
		neighbors: make(map[netstate.Neighbor]netstate.MAC), admitted: make(map[netstate.Intent]bool), wireGuard: make(map[string]netstate.Encryption),
		peerLinks: make(map[[2]string]bool), bySource: make(map[netip.Addr]wireGuardPeer), encrypted: netstate.EncryptedHosts(),
	}
	t.parts, _ = m.Observe(context.Background(), "") // the fake's never fails
	for _, p := range t.parts {
		t.add(p)
	}
	for _, table := range m.Tables("") {
		if e, is := table.(netstate.Encryption); is {
			t.addWireGuard(e)
		}
	}
	m.tunnels = t
	return t
}

func (t *tunnels) addWireGuard(e netstate.Encryption) {
	t.wireGuard[e.Link] = e
	for _, p := range e.Peers {
		peer := wireGuardPeer{p, p.Key.Link()}
		t.peerLinks[[2]string{e.Link, peer.link}] = true
		for _, source := range p.Sources {
			if e.Link == t.sendLink {
				t.bySource[source] = peer
			}
		}
	}
}

func (t *tunnels) add(p netstate.Part) {
	for _, l := range p.Links {
		t.links[l.Name] = l
		if l.Kind == netstate.VXLAN {
			t.byVNI[l.Tunnel.ID] = l
		}
	}
	for _, f := range p.Forwards {
		t.forwards[netstate.Forward{Link: f.Link, MAC: f.MAC}] = f.Host
	}
	for _, n := range p.Neighbors {
		t.neighbors[netstate.Neighbor{Link: n.Link, IP: n.IP}] = n.MAC
	}
	for _, i := range p.Intents {
		if i.Kind == netstate.Admit {
			t.admitted[i] = true
		}
	}
	for _, r := range p.Routes {
		if r.Destination == t.encrypted && len(p.Addrs) > 0 {
			t.sendLink, t.source = r.Link, p.Addrs[0].Prefix.Addr()
		}
	}
}

// send follows a frame through a VXLAN link, and returns the machine that accepts it.
func (m *machine) send(vni int, to netstate.MAC) (*machine, error) {
	own := m.state()
	link, exists := own.byVNI[vni]
	vtep, known := own.forwards[netstate.Forward{Link: link.Name, MAC: to}]
	if !exists || !known {
		return nil, fmt.Errorf("%s has no forwarding entry for %s in VNI %d", m.host, to, vni)
	}
	var target *machine
	var err error
	source := link.Tunnel.Local
	if own.encrypted.Contains(vtep) {
		peer, known := own.bySource[vtep]
		if !known {
			return nil, fmt.Errorf("%s has no WireGuard peer for %s on link %q", m.host, vtep, own.sendLink)
		}
		source = own.source
		target, err = m.handshake(own.sendLink, peer)
	} else if source != m.host.Address() {
		err = fmt.Errorf("%s sends from %s, which is not its address", m.host, source)
	} else {
		target, err = m.route(vtep)
	}
	if err != nil {
		return nil, err
	}
	theirs := target.state()
	if _, exists := theirs.byVNI[vni]; !exists || !theirs.admitted[netstate.Intent{Kind: netstate.Admit, Source: source, TunnelID: vni}] {
		return nil, fmt.Errorf("%s does not accept VNI %d from %s", target.host, vni, source)
	}
	return target, nil
}

// BlockTunnels drops the tunnels' packets between this host and the given ones, and no others. The store and the LAN are not affected.
func (h *Host) BlockTunnels(peers ...*Host) { h.blocked.Store(&peers) }

func (h *Host) blocks(peer *Host) bool {
	blocked := h.blocked.Load()
	return blocked != nil && slices.Contains(*blocked, peer)
}

// route returns the machine that packets to an underlay address reach.
func (m *machine) route(to netip.Addr) (*machine, error) {
	for _, h := range m.host.cluster.Hosts() {
		if target := h.machine.Load(); target != nil && h.Address() == to && h.Uplink.reaches(&m.host.Uplink) && !h.blocks(m.host) && !m.host.blocks(h) {
			return target, nil
		}
	}
	return nil, fmt.Errorf("%s does not reach %s", m.host, to)
}

// handshake returns the machine of a WireGuard peer, if it listens with the peer's key and knows the key of this machine's link.
func (m *machine) handshake(link string, peer wireGuardPeer) (*machine, error) {
	target, err := m.route(peer.Endpoint.Addr())
	if err != nil {
		return nil, err
	}
	theirs := target.state()
	if theirs.wireGuard[peer.link].Port != peer.Endpoint.Port() {
		return nil, fmt.Errorf("%s has no link %q at port %d", target.host, peer.link, peer.Endpoint.Port())
	}
	if !theirs.peerLinks[[2]string{peer.link, link}] {
		return nil, fmt.Errorf("%s does not know the key of %s's link %q", target.host, m.host, link)
	}
	return target, nil
}

// wireGuard implements sys.WireGuard. A handshake counts as done whenever it is possible.
type wireGuard struct{ machine *machine }

func (w wireGuard) Met(_ context.Context, link string) (map[netstate.PublicKey]time.Time, error) {
	own := w.machine.state()
	if _, exists := own.links[link]; !exists {
		return nil, fmt.Errorf("link %q: does not exist", link)
	}
	out := make(map[netstate.PublicKey]time.Time)
	for _, peer := range own.wireGuard[link].Peers {
		if _, err := w.machine.handshake(link, wireGuardPeer{peer, peer.Key.Link()}); err == nil {
			out[peer.Key] = time.Now()
		}
	}
	return out, nil
}

func (wireGuard) Received(context.Context, string) (map[netstate.PublicKey]int64, error) {
	return nil, errors.New("the rig counts no bytes")
}
