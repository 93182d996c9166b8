package overlay

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/undo"
)

// peersScope returns the identifier under which [core.Core.Keep] writes and monitors the keys and peers of this host's
// WireGuard links. The links themselves are created through the overlay driver.
func peersScope() core.Scope { return core.Scope{Kind: "the WireGuard peers of other hosts"} }

// encrypted returns the networks that WireGuard encrypts.
func (f *Feature) encrypted(v *cnm.View) []*cnm.Network {
	return slices.DeleteFunc(v.Tunneled(), func(n *cnm.Network) bool { return !f.Drivers.PlanOf(n).Encrypted })
}

// connect configures the WireGuard peers, and returns their tunnel addresses. A change of endpoints alone does not make it
// read them from the kernel again.
func (f *Feature) connect(ctx context.Context) (reached map[netip.Addr]bool, err error) {
	if !f.peersDue.Swap(false) && f.reached != nil {
		return f.reached, nil
	}
	var peers []netstate.WireGuardPeer
	err = f.Core.KeepWithSelf(ctx, peersScope(), func(v *cnm.View) (_ core.Kept, err error) {
		if peers, err = f.peers(v); err != nil {
			return core.Kept{}, err
		}
		return f.configure(v, peers), nil
	})
	reached = make(map[netip.Addr]bool)
	for _, p := range peers {
		for _, source := range p.Sources {
			reached[source] = true
		}
	}
	f.reached = reached
	if err != nil {
		f.reached = nil
	}
	return reached, err
}

// connected calls connect if the network is encrypted. It returns errUnknown until every host with endpoints in the
// network is configured as a peer.
func (f *Feature) connected(networkID string, connect func() (map[netip.Addr]bool, error)) error {
	n := f.Core.View().Network(networkID)
	if n == nil || n.TunnelID == 0 || !f.Drivers.PlanOf(n).Encrypted || f.Core.View().Cluster() == nil {
		return nil
	}
	reached, err := connect()
	forwarding := f.Core.View().Forwarding(networkID)
	if err != nil || forwarding == nil {
		return err
	}
	for host := range forwarding.Hosts {
		// Return errUnknown if a host is not a WireGuard peer yet, unless that host was removed from the cluster.
		// Waiting for a removed host would delay this host's acknowledgements to all the remaining hosts.
		if !reached[host] && !isStranger(f.Core.View().Cluster(), host) {
			return errUnknown
		}
	}
	return nil
}

// peers returns the WireGuard peers to configure on this host's links. It returns errUnknown if the list cannot be
// determined or safely applied yet; the caller must then leave the kernel's peers unchanged. A key that two hosts
// advertise, as cloned machines do, yields only one peer.
func (f *Feature) peers(v *cnm.View) (out []netstate.WireGuardPeer, _ error) {
	hosts := v.Cluster()
	if hosts == nil || hosts.Nodes == nil || hosts.Moved {
		return nil, errUnknown
	}
	rotating, seen := len(v.Self().WireGuard) > 1, make(map[netstate.PublicKey]bool)
	for _, node := range hosts.Nodes {
		// A peer that is rotating its key switches to the new key as soon as this host answers its handshake. So do not
		// add the peer until the firewall accepts frames from the new key's tunnel address.
		if len(node.Peers) > 1 && !f.admitsAllKeys(v, node) {
			return nil, errUnknown
		}
		for _, p := range node.Peers {
			p.Keepalive = p.Keepalive || rotating
			if !seen[p.Key] {
				seen[p.Key], out = true, append(out, p)
			}
		}
	}
	return out, nil
}

// admitsAllKeys reports whether the firewall is ready for all of a host's WireGuard keys. Each key has its own tunnel
// address. The firewall is ready if each encrypted tunnel accepts frames either from all of the host's tunnel addresses
// or from none.
func (f *Feature) admitsAllKeys(v *cnm.View, node cnm.Node) bool {
	sources := node.Sources()
	allOrNone := func(admits func(netip.Addr) bool) bool {
		return !slices.ContainsFunc(sources, admits) || !slices.ContainsFunc(sources, func(a netip.Addr) bool { return !admits(a) })
	}
	for _, n := range f.encrypted(v) {
		forwarding := v.Forwarding(n.ID)
		if forwarding == nil || !allOrNone(func(a netip.Addr) bool { left, is := forwarding.Admitted[a]; return is && left.IsZero() }) {
			return false
		}
	}
	for _, tunnel := range v.Self().IngressTunnels {
		for _, peer := range tunnel.Hosts {
			if tunnel.Encrypted && peer.ID == node.ID && !allOrNone(func(a netip.Addr) bool { return slices.Contains(peer.Sources, a) }) {
				return false
			}
		}
	}
	return true
}

// configure returns the key, port and peers of each WireGuard link. The links exist only while there is an encrypted network.
func (f *Feature) configure(v *cnm.View, peers []netstate.WireGuardPeer) core.Kept {
	if len(f.encrypted(v)) == 0 {
		return core.Kept{}
	}
	var tables []netstate.Table
	for _, link := range v.Self().WireGuard {
		tables = append(tables, netstate.Encryption{Link: link.Name, Key: link.PrivateKey, Port: link.Port, Peers: peers})
	}
	return core.OnHost(tables...)
}

// configureNewLinks adds a step to a commit that changes this host's WireGuard keys. The step configures the WireGuard
// links before the new keys are published. If the step fails, for example because the port is in use, the commit is
// rolled back.
func (f *Feature) configureNewLinks(u *undo.Stack, v *cnm.View, c *cnm.Change) {
	if c.Self.Is == nil || slices.Equal(c.Self.Was.WireGuard, c.Self.Is.WireGuard) {
		return
	}
	u.Push("restore the WireGuard peers", func(context.Context) error {
		f.Core.Hold(peersScope(), core.Kept{})
		f.queueEncrypted(v)
		return nil
	})
	c.BeforePublish(func(ctx context.Context) error {
		after := v.With(c)
		peers, err := f.peers(after)
		if errors.Is(err, errUnknown) { // the peers are not known yet; Follow queues their configuration
			f.Core.Hold(peersScope(), core.Kept{})
			return nil
		}
		return f.Core.Keep(ctx, peersScope(), func(*cnm.View) (core.Kept, error) { return f.configure(after, peers), nil })
	})
}

// followPeers queues an update of the WireGuard peers if the change edits this host's own record. If the change deletes
// the last encrypted network, followPeers stops maintaining the peers.
func (f *Feature) followPeers(v *cnm.View, c *cnm.Change) {
	if c.Cluster != nil || len(c.Networks) > 0 {
		f.peersDue.Store(true)
	}
	if c.Self.Is != nil {
		f.queueEncrypted(v)
	}
	deleted := func(p cnm.Pair[cnm.Network]) bool { return p.Is == nil && p.Was.TunnelID != 0 }
	if slices.ContainsFunc(c.Networks, deleted) && len(f.encrypted(v)) == 0 {
		f.Core.Hold(peersScope(), core.Kept{}) // forget the peers, so that a WireGuard link created later does not get them
	}
}

func (f *Feature) queueEncrypted(v *cnm.View) {
	f.peersDue.Store(true)
	for _, n := range f.encrypted(v) {
		f.Changed(n.ID)
	}
}
