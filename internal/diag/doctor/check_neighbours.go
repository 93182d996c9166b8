package doctor

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
)

// defaultNeighbors is the kernel's default limit on neighbour table entries (gc_thresh3).
const defaultNeighbors = 1024

// remoteEndpoints counts the containers that other hosts have, by network ID.
func remoteEndpoints(e *engine.Engine) map[string]int {
	out := make(map[string]int)
	for _, n := range e.View().Networks() {
		for _, place := range e.Elsewhere(n.ID) {
			if !place.Service {
				out[n.ID]++
			}
		}
	}
	return out
}

// neighborsNeeded returns the number of neighbour table entries that this host needs if every container talks to all
// others of its networks, and to the host.
func (x *examination) neighborsNeeded(ipv6 bool) (needed int) {
	local := make(map[string]int)
	for _, ep := range x.Records.Endpoints {
		hasFamily := (ipv6 && ep.IPv6.IsValid()) || (!ipv6 && ep.IPv4.IsValid())
		if ep.SandboxID != "" && hasFamily {
			local[ep.NetworkID]++
		}
	}
	for id, n := range local {
		needed += n*(n-1+x.remoteEndpoints[id]) + 2*n
	}
	return needed
}

func (x *examination) checkNeighbors() (out []complaint) {
	for _, family := range []struct {
		name, key string
		table     survey.NeighborTable
	}{{"IPv4", diag.KeyThresh4, x.Machine.ARP}, {"IPv6", diag.KeyThresh6, x.Machine.NDP}} {
		needed, table := x.neighborsNeeded(family.key == diag.KeyThresh6), family.table
		limit, err := strconv.Atoi(x.Machine.Sysctls[family.key])
		raised, key := 2*max(limit, needed, table.Entries), strings.ReplaceAll(family.key, "/", ".")
		fix := fmt.Sprintf("sysctl -w %s=%d %s=%d", key, raised, strings.Replace(key, "thresh3", "thresh2", 1), raised/2)
		subject := "the machine's neighbour table for " + family.name
		switch full := table.Entries >= limit*8/10; {
		case err != nil:
			if needed > defaultNeighbors {
				out = append(out, inform(fix+", as root in the initial network namespace, if it is lower",
					"containers may need %d entries of %s, whose limit (gc_thresh3, by default %d) cannot be read or raised from this namespace", needed, subject, defaultNeighbors))
			} else if family.key == diag.KeyThresh4 { // the one for IPv6 is also missing on a kernel without IPv6
				out = append(out, unchecked("the neighbour tables and their limits cannot be read from this namespace"))
			}
		case full && table.Overflows > 0:
			out = append(out, wrong(fix, "%s has %d entries of %d (gc_thresh3), and has overflowed %d times, which drops packets", subject, table.Entries, limit, table.Overflows))
		case full:
			out = append(out, warn(fix, "%s has %d entries of %d (gc_thresh3); packets are dropped when it is full", subject, table.Entries, limit))
		case needed > limit:
			out = append(out, warn(fix, "full connectivity between containers needs %d entries of %s, which is limited to %d (gc_thresh3)", needed, subject, limit))
		case table.Overflows > 0:
			out = append(out, inform(fix+", if the count rises",
				"%s has free space now (gc_thresh3 is %d), but has overflowed %d times since boot", subject, limit, table.Overflows))
		}
	}
	return out
}
