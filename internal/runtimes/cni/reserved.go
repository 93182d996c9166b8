package cni

import (
	"log/slog"
	"net/netip"
	"os"

	"github.com/docker/libnetwork/internal/kernel/process"
)

// markReserved marks the published host ports that nerdctl has already bound, so that we do not try to bind them again.
// nerdctl binds published ports since version 2.1.6. It carries on if another program already has a port, so
// markReserved inspects nerdctl's sockets to see which ports it really holds. All other ports are checked and bound as
// usual.
//
// The sockets of other runtimes are not examined: those runtimes are daemons, which listen only for their own APIs.
func (a *attachment) markReserved() {
	if !a.nerdctl || len(a.ports) == 0 {
		return
	}
	sockets, err := process.BoundSockets(os.Getppid())
	if err != nil {
		slog.Warn("cannot tell which ports nerdctl has reserved; assuming all", "error", err)
	}
	type slot struct {
		protocol string
		port     uint16
	}
	bound := make(map[slot][]netip.Addr)
	for _, s := range sockets {
		at := slot{s.Protocol.String(), s.Address.Port()}
		bound[at] = append(bound[at], s.Address.Addr())
	}
	for i := range a.ports {
		p := &a.ports[i]
		p.Held = p.Held || err != nil
		for _, address := range bound[slot{p.Protocol, p.HostPort}] {
			p.Held = p.Held || covers(address, p.HostIP)
		}
	}
}

// covers reports whether a listening socket occupies a port mapping's host address. The bound parameter is the socket's
// address, which may be a wildcard. The host parameter is the mapping's address, or the zero Addr for the default.
func covers(bound, host netip.Addr) bool {
	return bound == host || bound == netip.IPv6Unspecified() || (bound == netip.IPv4Unspecified() && !host.Is6())
}
