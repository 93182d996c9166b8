package cluster

import (
	"fmt"
	"math/bits"

	"github.com/docker/libnetwork/internal/cnm"
)

// defaultMarkBits is the width of the default service mask.
const defaultMarkBits = 8

// MostHosts returns the size up to which a cluster admits hosts: a published service marks each connection with a host and a direction.
// A service mask that is narrower than the default, or zero, does not lower it.
func MostHosts(serviceMask uint32) int {
	const widest = 30 // for an int of 32 bits
	return 1 << (min(max(bits.OnesCount32(serviceMask), defaultMarkBits), widest) - 1)
}

// CheckRoom refuses one more host in a cluster that has the most. A most of zero is no limit.
func CheckRoom(hosts, most int) error {
	if most == 0 || hosts < most {
		return nil
	}
	return cnm.E("", cnm.Forbidden, fmt.Errorf(`the cluster has %d hosts, and its limit is %d; remove one with "dnet cluster rm", `+
		`or widen the setting servicemask on all hosts: each bit above %d doubles the limit`, hosts, most, defaultMarkBits))
}
