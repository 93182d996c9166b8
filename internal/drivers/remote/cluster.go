package remote

import (
	"context"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// Limits on the options that a plugin adds to a network.
const (
	maxOptions = 256
	maxOption  = 16 << 10 // bytes per key or value
)

// AllocateNetwork asks the plugin to reserve cluster-wide resources for a global-scope network. It returns the options
// with which each node must create the network: n's own options, merged with those in the plugin's reply. Plugins need
// not implement this call.
func (d *Driver) AllocateNetwork(ctx context.Context, n *cnm.Network) (map[string]string, error) {
	options := make(map[string]string, len(n.Options))
	for key, value := range n.Options {
		options[key] = value
	}
	request := protocol.AllocateNetworkRequest{
		NetworkID: n.ID, Options: options, IPv4Data: ipamData(n, n.Subnets4), IPv6Data: ipamData(n, n.Subnets6),
	}
	var reply protocol.AllocateNetworkReply
	err := ignoreNotImplemented(d.call(ctx, "AllocateNetwork", request, &reply))
	if err == nil {
		err = d.merge(options, reply.Options)
	}
	if err != nil {
		return nil, d.rollBack(ctx, err, "FreeNetwork", protocol.DeleteNetworkRequest{NetworkID: n.ID})
	}
	return options, nil
}

func (d *Driver) merge(options, added map[string]string) error {
	if len(added) > maxOptions {
		return d.wrap("AllocateNetwork", refuse("there are %d options; want %d at most", len(added), maxOptions))
	}
	for key, value := range added {
		if key == "" || len(key) > maxOption || len(value) > maxOption {
			return d.wrap("AllocateNetwork", refuse("option %.60q: is empty or longer than %d bytes", key, maxOption))
		}
		options[key] = value
	}
	return nil
}

// FreeNetwork has the plugin release the cluster-wide resources that AllocateNetwork reserved.
func (d *Driver) FreeNetwork(ctx context.Context, n *cnm.Network) error {
	return ignoreNotImplemented(d.repeat(ctx, "FreeNetwork", protocol.DeleteNetworkRequest{NetworkID: n.ID}, nil))
}

// DiscoverNew informs the plugin of a node that has joined the cluster. It returns nil if the plugin does not implement
// the call.
func (d *Driver) DiscoverNew(ctx context.Context, node Node) error {
	return ignoreNotImplemented(d.repeat(ctx, "DiscoverNew", protocol.DiscoveryNotification{DiscoveryType: protocol.NodeDiscovery, DiscoveryData: node}, nil))
}

// DiscoverDelete informs the plugin of a node that has left the cluster.
func (d *Driver) DiscoverDelete(ctx context.Context, node Node) error {
	return ignoreNotImplemented(d.repeat(ctx, "DiscoverDelete", protocol.DiscoveryNotification{DiscoveryType: protocol.NodeDiscovery, DiscoveryData: node}, nil))
}
