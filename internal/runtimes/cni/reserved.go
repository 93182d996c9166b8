package cni

import (
	"log/slog"
	"net/netip"
	"os"

	"github.com/docker/libnetwork/internal/kernel/process"
)

// markReserved marks the published host ports that nerdctl has already bound, as it does from version 2.1.6, so that we
// do not try to bind them again. It looks at nerdctl's own sockets, because nerdctl carries on even if another program
// has bound the port. All other ports are checked and bound as usual.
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

// covers reports whether a socket listening on the address "bound" also occupies its port on the address "host". A zero
// "host" stands for a port mapping's default host address.
func covers(bound, host netip.Addr) bool {
	return bound == host || bound == netip.IPv6Unspecified() || bound == netip.IPv4Unspecified() && !host.Is6()
}
