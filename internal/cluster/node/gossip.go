package node

import (
	"context"
	"errors"
	"net/netip"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

var errNoGossip = errors.New("the program has not linked gossip; import github.com/docker/libnetwork/gossip")

// SetProvider makes this host part of the provider's cluster, as long as that says so. Nil ends that.
func (n *Node) SetProvider(provider cluster.Provider) {
	switch {
	case n.Member != nil:
		n.Member.SetProvider(n.options.Running, provider)
	case provider != nil:
		n.options.Log.Error("join a cluster: " + errNoGossip.Error())
	}
}

// setSwarmAddress gives the swarm's networks this host's data path address.
func (n *Node) setSwarmAddress(ctx context.Context, address netip.Addr) {
	if err := n.core.SetUnderlay(ctx, func(self *cnm.Self) { self.SwarmAddress = address }); err != nil && ctx.Err() == nil {
		n.options.Log.Error("overlay networks do not follow this host's data path address; retrying", "error", err)
	}
}

// WaitStopped waits until this host takes no part in a provider's cluster any more.
func (n *Node) WaitStopped() {
	if n.Member != nil {
		n.Member.WaitStopped(n.options.Running)
	}
}

// SetKeys gives all keys of that cluster's gossip.
func (n *Node) SetKeys(keys []cluster.Key) error {
	if n.Member == nil {
		return cnm.E("", cnm.Unsupported, errNoGossip)
	}
	return n.Member.SetKeys(keys)
}
