package kernel

import (
	"errors"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/kernel/sysctl"
)

// GrowNeighborTables raises the size limits of the ARP and NDP tables, and returns the sysctls that it changed. It
// changes only limits that still have the kernel's default value, not those that the administrator has set.
//
// Each table is shared by all network namespaces, and only the initial namespace has its sysctls
// (net/core/neighbour.c). If hostNamespace is a different namespace, nothing changes.
func GrowNeighborTables(hostNamespace string) (changed []string, err error) {
	host, err := netns.Open(hostNamespace)
	if err != nil {
		return nil, err
	}
	defer host.Close() //nolint:errcheck // read only
	dir := sysctl.New(nil, host.Do)
	defer dir.Close() //nolint:errcheck // it has only directories open
	for _, table := range []string{"net/ipv4/neigh/default/", "net/ipv6/neigh/default/"} {
		// Raise the hard limit first, and then the soft limit. Above the soft limit, the kernel removes idle entries
		// after 5 s. 65,536 entries take about 32 MB, and suffice for 255 containers that all talk to each other.
		for _, limit := range []struct{ name, initial, raised string }{{"gc_thresh3", "1024", "65536"}, {"gc_thresh2", "512", "32768"}} {
			value, err := dir.Read(table + limit.name)
			if err != nil && !errors.Is(err, cnm.NotFound) {
				return changed, err
			}
			if value != limit.initial {
				break
			}
			if err := dir.Write(table+limit.name, limit.raised); err != nil {
				return changed, err
			}
			changed = append(changed, table+limit.name+"="+limit.raised)
		}
	}
	return changed, nil
}
