package cnm

import (
	"fmt"
	"strings"
)

// HostsWithoutAffinity returns the hosts that are too old to apply session affinity at the published ports of a network's
// services. While there is such a host, no host applies it, because all hosts must hash a connection in the same way.
func HostsWithoutAffinity(v *View, n *Network) []string {
	if n.Scope != Global {
		return nil
	}
	return HostsWithout(v, CanPortAffinity)
}

// AffinityWarning returns a warning if a service has session affinity that older hosts prevent at its published ports.
// Otherwise it returns "".
func AffinityWarning(v *View, n *Network, service string) string {
	hosts := HostsWithoutAffinity(v, n)
	if len(hosts) == 0 || !DirectoryOf(v, n.ID).Service(service).Affinity {
		return ""
	}
	return fmt.Sprintf("service %q has no session affinity at its published ports while hosts %s run a release before %s",
		service+"."+n.Name, strings.Join(hosts, ", "), CanPortAffinity.Release())
}
