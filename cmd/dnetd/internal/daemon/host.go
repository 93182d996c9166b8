package daemon

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cnm"
)

// free makes sure that the ports of the cluster are not taken at an address.
func free(address netip.Addr) error {
	for _, port := range []int{membership.DoorPort, membership.StorePort, membership.PeerPort} {
		at := net.JoinHostPort(address.String(), strconv.Itoa(port))
		listener, err := net.Listen("tcp", at)
		if err != nil {
			return cnm.E("listen at "+at, cnm.Exists, fmt.Errorf("%w: the address must be this host's, and the port free", err))
		}
		_ = listener.Close()
	}
	return nil
}

// hostName is what people call this host.
func hostName() string {
	name, err := os.Hostname()
	if err != nil || name == "" {
		return "unnamed"
	}
	return name
}
