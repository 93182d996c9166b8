package cnm

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
)

// TakeConfig copies the settings of the config-only network named by n.ConfigFrom into n, which is not committed yet.
// Labels that n already has take precedence.
func (n *Network) TakeConfig(v *View) error {
	if n.ConfigFrom == "" {
		return nil
	}
	from := v.NetworkByName(n.ConfigFrom)
	if from == nil {
		return E("", NotFound, fmt.Errorf("settings of %w", ErrNoSuchNetwork(n.ConfigFrom)))
	}
	if !from.ConfigOnly {
		return invalid("settings of network %q: it is not a config-only network", from.Name)
	}
	own := n.IPAM
	if len(own.IPv4)+len(own.IPv6)+len(own.Options)+len(n.Options) > 0 || cmp.Or(own.Driver, DefaultIPAM) != DefaultIPAM || n.EnableIPv6 {
		return E("", Invalid, errors.New("a network that takes its settings from another cannot have its own subnets, IPAM driver or options; omit them"))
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
