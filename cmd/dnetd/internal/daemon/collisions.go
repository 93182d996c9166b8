package daemon

import (
	"fmt"
	"slices"
)

// collisions returns a warning for each overlay network of the cluster whose subnet overlaps one that this host has a route to.
func (p *part) collisions() (warnings []string) {
	e := p.daemon.engine()
	for _, n := range e.Shared.Networks() {
		if n == nil || n.TunnelID == 0 {
			continue
		}
		for _, subnet := range n.Subnets4 {
			own := e.Self().Subnets
			if i := slices.IndexFunc(own, subnet.Pool.Prefix.Overlaps); i >= 0 {
				warnings = append(warnings, fmt.Sprintf("subnet %s of network %q overlaps this host's route to %s, so its containers here cannot use both; "+
					"create the network again with another --subnet", subnet.Pool.Prefix, n.Name, own[i]))
			}
		}
	}
	slices.Sort(warnings)
	return warnings
}
