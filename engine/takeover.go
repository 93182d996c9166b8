package engine

import (
	"cmp"
	"errors"
	"fmt"
	"maps"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/address"
)

// takeOver gives a draft the settings of the network that it names as ConfigFrom. Labels of its own are kept.
func (e *Engine) takeOver(n *Network) error {
	if n.ConfigFrom == "" {
		return nil
	}
	from := e.View().NetworkByName(n.ConfigFrom)
	if from == nil {
		return cnm.E("", cnm.NotFound, fmt.Errorf("settings of %w", cnm.ErrNoSuchNetwork(n.ConfigFrom)))
	}
	if !from.ConfigOnly {
		return invalid("settings of network %q: it is not a config-only network", from.Name)
	}
	own := n.IPAM
	if len(own.IPv4)+len(own.IPv6)+len(own.Options)+len(n.Options) > 0 || cmp.Or(own.Driver, address.Default) != address.Default || n.EnableIPv6 {
		return cnm.E("", cnm.Invalid, errors.New("a network that takes its settings from another cannot have its own subnets, IPAM driver or options; omit them"))
	}
	n.IPAM, n.EnableIPv4, n.EnableIPv6, n.IPv6FromMAC = from.IPAM, from.EnableIPv4, from.EnableIPv6, from.IPv6FromMAC
	n.IPAM.AddressSpace, n.DNS, n.Options = "", from.DNS, maps.Clone(from.Options)
	labels := maps.Clone(from.Labels)
	if labels == nil {
		labels = make(map[string]string, len(n.Labels))
	}
	maps.Copy(labels, n.Labels)
	n.Labels = labels
	return nil
}
