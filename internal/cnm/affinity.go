package cnm

import (
	"fmt"
	"strings"
)

// HostsWithoutAffinity returns the hosts that keep session affinity from holding at the published ports of a network's
// services. All hosts must hash a connection alike, so the others do without it too.
func HostsWithoutAffinity(v *View, n *Network) []string {
	if n.Scope != Global {
		return nil
	}
	return HostsWithout(v, CanPortAffinity)
}

// AffinityWarning returns a warning if a service has session affinity that would not hold at a published port, or else "".
func AffinityWarning(v *View, n *Network, service string) string {
	hosts := HostsWithoutAffinity(v, n)
	if len(hosts) == 0 || !DirectoryOf(v, n.ID).Service(service).Affinity {
		return ""
	}
	return fmt.Sprintf("service %q has no session affinity at its published ports while hosts %s run a release before %s",
		service+"."+n.Name, strings.Join(hosts, ", "), CanPortAffinity.Release())
}
