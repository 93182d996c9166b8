package node

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/drivers/overlay"
	"github.com/docker/libnetwork/internal/netstate"
)

const (
	// keyHandovers is where this host's records have the tunnels by which hosts hand over packets for services.
	keyHandovers = "handovers"
	// handoversVersion is the format of that record.
	handoversVersion = 1
)

// Overlay says how this host reaches those that share its store, for the driver.
func (n *Node) Overlay() overlay.Config {
	address, mtu, aligned, open := n.Underlay.Way()
	if !open {
		return overlay.Config{}
	}
	return overlay.Config{Address: address, MTU: mtu, Aligned: aligned, Encrypted: n.features.WireGuard.Encrypted(), Handovers: n.Handovers(), Host: n.options.ID}
}

// ManagedAddress returns where this host takes frames of the networks of a cluster's manager; the zero Addr if it has no part there.
func (n *Node) ManagedAddress() netip.Addr {
	if n.Member == nil {
		return netip.Addr{}
	}
	return n.Member.Address()
}

// TunnelAddress is where this host takes a network's frames.
func (n *Node) TunnelAddress(network *cnm.Network) netip.Addr {
	if network.Dynamic {
		return n.ManagedAddress()
	}
	own := n.Overlay()
	if !n.options.Plan(network).Encrypted {
		return own.Address
	}
	if links := own.Encrypted.Links; links != nil {
		return links[0].Address
	}
	return netip.Addr{}
}

// HandoverMTU returns how long packets are that fit into the Handovers, in bytes.
func (n *Node) HandoverMTU() int {
	if n.Table == nil {
		return netstate.DefaultMTU
	}
	return n.Overlay().HandoverMTU()
}

// Handovers returns the tunnels by which hosts hand over packets for services.
func (n *Node) Handovers() []cluster.Handover {
	if all := n.tunnels.Load(); all != nil {
		return *all
	}
	return nil
}

// openHandovers reads them: connections that lead through them go on while no engine runs.
func (n *Node) openHandovers(ctx context.Context) {
	var all []cluster.Handover
	err := n.options.Disk.View(ctx, func(tx cnm.Tx) error {
		value, err := tx.Get(keyHandovers)
		if err == nil {
			all, err = cnm.UnmarshalList[cluster.Handover](value, handoversVersion)
		}
		return err
	})
	if err != nil && !errors.Is(err, cnm.NotFound) {
		n.options.Log.Warn("restore: re-creating the tunnels for published service ports", "error", err)
	}
	n.tunnels.Store(&all)
}

// SetHandovers makes the tunnels what they are to be. All networks on several hosts have them in common.
func (n *Node) SetHandovers(ctx context.Context, now []cluster.Handover) error {
	defer n.features.WireGuard.Hold()() // the repair also concerns the links that encrypt
	done, err := n.core.Reconfigure(ctx)
	if err != nil {
		return err
	}
	defer done()
	before := n.Overlay()
	value, err := cnm.MarshalList(now, handoversVersion)
	if err == nil {
		err = n.options.Disk.Update(ctx, func(tx cnm.Tx) error { return tx.Put(keyHandovers, value) })
	}
	if err != nil {
		return err
	}
	n.tunnels.Store(&now)
	oneEach := make(map[bool]*cnm.Network) // by whether it is encrypted
	for _, network := range n.core.View().Networks() {
		if network.TunnelID != 0 && !network.Dynamic {
			oneEach[n.options.Plan(network).Encrypted] = network
		}
	}
	if err := n.core.RepairSome(ctx, &core.Repair{}, slices.Collect(maps.Values(oneEach)), nil); err != nil {
		return err
	}
	return n.dropHandovers(ctx, before)
}

// dropHandovers deletes the tunnels that there were and that no network has any more.
func (n *Node) dropHandovers(ctx context.Context, before overlay.Config) error {
	var gone []netstate.Part
	for _, h := range before.Handovers {
		if !slices.ContainsFunc(n.Handovers(), func(is cluster.Handover) bool { return is.Encrypted == h.Encrypted }) {
			gone = append(gone, before.HandoverPart(h))
		}
	}
	if len(gone) == 0 {
		return nil
	}
	release, err := n.features.HoldParents(ctx)
	if err != nil {
		return err
	}
	defer release()
	return n.options.Host.Apply(ctx, netstate.Diff(gone, nil))
}
