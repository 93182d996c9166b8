package cluster

import (
	"fmt"
	"math/bits"

	"github.com/docker/libnetwork/internal/cnm"
)

// defaultMarkBits is the width of the default service mask.
const defaultMarkBits = 8

// MostHosts returns the maximum number of hosts in a cluster. The limit exists because a published service encodes a
// host and a direction in each connection's mark. A service mask that is zero or narrower than the default does not
// lower it.
func MostHosts(serviceMask uint32) int {
	const widest = 30 // fits a 32-bit int
	return 1 << (min(max(bits.OnesCount32(serviceMask), defaultMarkBits), widest) - 1)
}

// CheckRoom returns a Forbidden error if a cluster is full, that is, if hosts has reached the limit given by most. A
// limit of zero means no limit.
func CheckRoom(hosts, most int) error {
	if most == 0 || hosts < most {
		return nil
	}
	return cnm.E("", cnm.Forbidden, fmt.Errorf(`the cluster has %d hosts, and its limit is %d; remove one with "dnet cluster rm", `+
		`or widen the setting servicemask on all hosts: each bit above %d doubles the limit`, hosts, most, defaultMarkBits))
}
