package cluster

import (
	"fmt"
	"math/bits"

	"github.com/docker/libnetwork/internal/cnm"
)

// defaultMarkBits is the number of connection mark bits that published services use by default.
const defaultMarkBits = 8

// MostHosts returns the maximum number of hosts in a cluster, which depends on serviceMask, the conntrack mark bits that
// published services may use. Those bits must encode a host and a direction for each connection. A mask that is zero or
// narrower than the default gives the default limit.
func MostHosts(serviceMask uint32) int {
	const widest = 30 // cap on the number of mark bits, so that the result fits a 32-bit int
	return 1 << (min(max(bits.OnesCount32(serviceMask), defaultMarkBits), widest) - 1)
}

// CheckRoom returns a Forbidden error if a cluster is full. The "hosts" parameter is the current number of hosts. The
// "most" parameter is the maximum number, or zero for no limit.
func CheckRoom(hosts, most int) error {
	if most == 0 || hosts < most {
		return nil
	}
	return cnm.E("", cnm.Forbidden, fmt.Errorf(`the cluster has %d hosts, and its limit is %d; remove one with "dnet cluster rm", `+
		`or widen the setting servicemask on all hosts: each bit above %d doubles the limit, and publishing services on both encrypted and unencrypted networks halves it`, hosts, most, defaultMarkBits))
}
