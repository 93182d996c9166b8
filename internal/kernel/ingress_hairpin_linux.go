package kernel

import (
	"errors"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/errno"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
)

// setHairpins turns on hairpin mode for the bridge ports that are new in a table. With br_netfilter, a connection that is DNATed
// back to its sender is bridged, and a bridge otherwise sends no frame out of the port that it arrived on. The mode ends with the
// port, which its runtime deletes with the container. The earlier table may be nil.
func (f *firewall) setHairpins(before *netstate.Ingress, after netstate.Ingress) error {
	var requests []rtnl.Request
	for _, port := range after.HairpinPorts {
		if before == nil || !slices.Contains(before.HairpinPorts, port) {
			requests = append(requests, rtnl.SetHairpin(port))
		}
	}
	if len(requests) == 0 {
		return nil
	}
	s, err := f.h.space("")
	if err != nil {
		return err
	}
	defer s.release()
	results, err := s.conn.ExecuteAll(f.h.ctx, requests...)
	results = slices.DeleteFunc(results, func(err error) bool { return errors.Is(err, unix.ENODEV) }) // the container has just ended
	return errno.Wrap("set hairpin mode", errors.Join(append(results, err)...))
}
