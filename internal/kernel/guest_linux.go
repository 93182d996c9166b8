package kernel

import (
	"cmp"
	"context"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/conntrack"
	"github.com/docker/libnetwork/internal/netstate"
)

// resetGuest resets the TCP connections that the VM behind a namespace's tap has opened to the selected destinations. The
// callback gets each destination after DNAT, on the calling goroutine. It is not asked about those inside the namespace.
func (c container) resetGuest(ctx context.Context, namespace string, isSelected func(to netip.AddrPort) bool) error {
	four, six := netstate.GuestGateways()

	var armed []conntrack.Connection
	err := c.h.resetConnections(ctx, namespace, []netip.Addr{four.Addr(), six.Addr()}, func(t *conntrack.Tracked) bool {
		to := cmp.Or(t.Backend, t.To.Addr())
		if !isOnTap(t.From.Addr()) || isOnTap(to) || to.IsLoopback() || !isSelected(netip.AddrPortFrom(to, t.To.Port())) {
			return false
		}

		armed = append(armed, conntrack.Connection{Protocol: unix.IPPROTO_TCP, From: t.From, To: t.To})
		return true
	})
	if err != nil || len(armed) == 0 {
		return err
	}

	// The guest's sockets are out of reach. The RST is the answer to their next segment, so make them send one.
	return c.within("end connections", namespace, func() error { return provokeACKs(armed) })
}

// isOnTap reports whether an address is that of a guest or of its gateway.
func isOnTap(address netip.Addr) bool {
	four, six := netstate.GuestGateways()
	return four.Contains(address) || six.Contains(address)
}
