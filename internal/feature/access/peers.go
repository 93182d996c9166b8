package access

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/spelling"
)

const (
	// keyPeers is the local store key of the peer list, and peersVersion is its format version.
	keyPeers     = "peers"
	peersVersion = 1
	// firstPeerPort is the first UDP port tried for a peer. It skips WireGuard's usual port, which the host may use
	// itself.
	firstPeerPort = 51821
	maxPeers      = 256
)

// storedPeer is the stored form of a WireGuard client, with the private key and subnet number allocated for it.
type storedPeer struct {
	cluster.Client
	HostKey cluster.PrivateKey `json:"hostKey"`
	Number  uint16             `json:"number"`
}

// Load reads the stored WireGuard peers. It queues the setup of the peers' sandboxes, and of the sandbox through which
// the host accesses container networks. Call it after the engine's records are loaded.
func (f *Feature) Load(ctx context.Context) {
	f.Core.CheckEntry(ctx, keyPeers, func(value []byte) error { _, err := cnm.UnmarshalList[storedPeer](value, peersVersion); return err })
	f.Core.Queue.Add(kindHost, "")
	if peers, err := f.load(ctx); err != nil || len(peers)+len(f.sandboxes(cnm.AccessPeer)) > 0 {
		f.Core.Queue.Add(kindPeers, "")
	}
}

// load returns a copy of the peer list. It reads the store until one read has succeeded, and then uses the cache.
func (f *Feature) load(ctx context.Context) (peers []storedPeer, err error) {
	if known := f.peers.Load(); known != nil {
		return slices.Clone(*known), nil
	}
	err = f.Disk.View(ctx, func(tx cnm.Tx) error {
		value, err := tx.Get(keyPeers)
		if err == nil {
			peers, err = cnm.UnmarshalList[storedPeer](value, peersVersion)
		}
		return err
	})
	if err != nil && !errors.Is(err, cnm.NotFound) {
		return nil, cnm.Wrap("read the stored peers", err)
	}
	f.peers.CompareAndSwap(nil, &peers)
	return slices.Clone(peers), nil
}

func (f *Feature) save(ctx context.Context, peers []storedPeer) error {
	value, err := cnm.MarshalList(peers, peersVersion)
	if err != nil {
		return err
	}
	err = f.Disk.Update(ctx, func(tx cnm.Tx) error {
		if len(peers) == 0 {
			return tx.Delete(keyPeers)
		}
		return tx.Put(keyPeers, value)
	})
	if err == nil {
		f.peers.Store(&peers)
	}
	return err
}

// AddPeer adds a WireGuard client. It sets up the client's sandbox first, and saves the client in the store as the last
// step. A failed or interrupted call therefore leaves no stored client behind.
func (f *Feature) AddPeer(ctx context.Context, draft cluster.Client) error {
	f.changing.Lock()
	defer f.changing.Unlock()
	peers, err := f.load(ctx)
	if err != nil {
		return err
	}
	if err := f.checkPeer(draft, peers); err != nil {
		return err
	}
	p, err := f.allocate(ctx, draft, peers)
	if err != nil {
		return err
	}
	if err = f.applyPeer(ctx, p); err == nil {
		err = f.save(ctx, append(peers, p))
	}
	if err != nil {
		return errors.Join(err, f.deleteSandbox(context.WithoutCancel(ctx), f.sandboxes(cnm.AccessPeer)[p.Name]))
	}
	return nil
}

func (f *Feature) checkPeer(draft cluster.Client, others []storedPeer) error {
	invalid := func(format, text string) error { return cnm.E("", cnm.Invalid, fmt.Errorf(format, text)) }
	switch _, unlinked := f.Host.WireGuard(""); {
	case unlinked != nil:
		return unlinked
	case len(others) >= maxPeers:
		return cnm.E("", cnm.Exhausted, fmt.Errorf("this host has %d peers already; add it on another host", maxPeers))
	case slices.ContainsFunc(others, func(o storedPeer) bool { return o.Name == draft.Name }):
		return cnm.E("", cnm.Exists, errors.New("a peer with that name already exists on this host; remove it, or choose another name"))
	case draft.Name == hostContainer:
		return invalid("name %q: is reserved for host access", draft.Name)
	case len(draft.NetworkIDs) == 0:
		return invalid("peer %q: needs at least one network", draft.Name)
	case draft.Key == cluster.PublicKey{}:
		return invalid("peer %q: needs a public key", draft.Name)
	}
	for key := range draft.Labels {
		if strings.HasPrefix(key, "dnet.") {
			return invalid(`label %q: the prefix "dnet." is reserved for the daemon`, key)
		}
	}
	for i, id := range draft.NetworkIDs {
		switch n := f.Core.View().Network(id); {
		case n == nil:
			return cnm.ErrNoSuchNetwork(id)
		case (n.Driver != "overlay" && n.Driver != "bridge") || n.Dynamic:
			return invalid("network %q: peers need a bridge or overlay network outside a swarm", n.Name)
		case slices.Contains(draft.NetworkIDs[:i], id):
			return invalid("network %q: is given twice", n.Name)
		}
	}
	return cnm.CheckNewName("peer", draft.Name)
}

// allocate chooses a WireGuard peer's port, key and tunnel addresses. The addresses are random, so that they are
// unlikely to collide when one machine is a peer of several hosts.
func (f *Feature) allocate(ctx context.Context, draft cluster.Client, others []storedPeer) (p storedPeer, err error) {
	draft.Created = time.Now().UTC().Truncate(time.Millisecond)
	p = storedPeer{Client: draft, Number: rand.N[uint16](peerNumbers)} //nolint:gosec // it is no secret
	ports := netstate.PortRange{First: draft.Port, Last: draft.Port}
	if draft.Port == 0 {
		ports = netstate.PortRange{First: firstPeerPort, Last: firstPeerPort + 2*maxPeers}
	}
	for port := int(ports.First); port <= int(ports.Last); port++ {
		p.Port = uint16(port)
		if err = f.checkPort(ctx, p.Port, others); !errors.Is(err, cnm.Exists) {
			break
		}
	}
	if err == nil {
		p.HostKey, err = cluster.NewPrivateKey()
	}
	return p, err
}

func (f *Feature) checkPort(ctx context.Context, port uint16, others []storedPeer) error {
	if port == cluster.EncryptedPort || port == cluster.OtherPort || slices.ContainsFunc(others, func(o storedPeer) bool { return o.Port == port }) {
		return cnm.E("", cnm.Exists, fmt.Errorf("UDP port %d: belongs to the cluster or to another peer; choose another", port))
	}
	socket, err := f.Host.Ports().Bind(ctx, netstate.UDP, netip.AddrPortFrom(netip.IPv4Unspecified(), port), false)
	if err != nil {
		return cnm.Wrap(fmt.Sprintf("UDP port %d", port), err)
	}
	return socket.Close()
}

// RemovePeer deletes a peer with its link and key, which ends its connections.
func (f *Feature) RemovePeer(ctx context.Context, name string) error {
	f.changing.Lock()
	defer f.changing.Unlock()
	peers, err := f.load(ctx)
	if err != nil {
		return err
	}
	names := make([]string, len(peers))
	for i, p := range peers {
		names[i] = p.Name
	}
	i := slices.Index(names, name)
	if i < 0 {
		return cnm.E("", cnm.NotFound, errors.New("not found on this host; "+spelling.Advice(name, names)))
	}
	if err := f.save(ctx, slices.Delete(peers, i, i+1)); err != nil {
		return err
	}
	f.Core.Queue.Add(kindPeers, "") // the queue retries if the deletion below fails
	return f.deleteSandbox(context.WithoutCancel(ctx), f.sandboxes(cnm.AccessPeer)[name])
}

// applyPeers creates or updates the sandbox of each stored peer, and deletes the other peer sandboxes. A peer stays in
// the list even if all its networks are gone.
func (f *Feature) applyPeers(ctx context.Context) error {
	peers, err := f.load(ctx)
	if err != nil {
		return err
	}
	var errs []error
	for name, sb := range f.sandboxes(cnm.AccessPeer) {
		if !slices.ContainsFunc(peers, func(p storedPeer) bool { return p.Name == name }) {
			errs = append(errs, f.deleteSandbox(ctx, sb))
		}
	}
	for _, p := range peers {
		errs = append(errs, cnm.Wrap(fmt.Sprintf("peer %q", p.Name), f.applyPeer(ctx, p)))
	}
	return errors.Join(errs...)
}

func (f *Feature) networksOf(p storedPeer) (out []*cnm.Network) {
	for _, id := range p.NetworkIDs {
		if n := f.Core.View().Network(id); n != nil {
			out = append(out, n)
		}
	}
	return out
}

func (f *Feature) applyPeer(ctx context.Context, p storedPeer) error {
	if _, unlinked := f.Host.WireGuard(""); unlinked != nil {
		return unlinked
	}
	labels := map[string]string{cnm.LabelAccess: string(cnm.AccessPeer)}
	maps.Copy(labels, p.Labels)
	access := cnm.Access{Kind: cnm.AccessPeer, Number: p.Number}
	sb, err := f.connect(ctx, client{name: p.Name, access: access, endpoint: cnm.Endpoint{Name: p.Name, Labels: labels}, networks: f.networksOf(p)})
	if sb == nil {
		return err
	}
	four, six := gatewayOf(access)
	want := netstate.Encryption{
		Link: clientLink(sb), Key: p.HostKey.Secret(), Port: p.Port,
		Peers: []netstate.WireGuardPeer{{Name: p.Name, Key: p.Key, Sources: []netip.Addr{four.Addr().Next(), six.Addr().Next()}}},
	}
	return errors.Join(err, f.Core.Keep(ctx, core.Scope{Kind: kindKey, ID: sb.ID}, func(*cnm.View) (core.Kept, error) { return core.InSandbox(sb, want), nil }))
}
