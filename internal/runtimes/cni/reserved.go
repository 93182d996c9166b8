package cni

import (
	"log/slog"
	"net/netip"
	"os"

	"github.com/docker/libnetwork/internal/kernel/process"
)

// markReserved marks the ports that nerdctl has bound before it started the plugin, as it does from version 2.1.6. nerdctl
// carries on when another program has a port, so only its own sockets count: the other ports are checked and held as usual.
//
// Other runtimes are not inspected. They are daemons, whose sockets serve their own APIs.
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

// covers reports whether a socket that is bound to an address reserves a mapping's host address, which is zero for the default.
func covers(bound, host netip.Addr) bool {
	return bound == host || bound == netip.IPv6Unspecified() || bound == netip.IPv4Unspecified() && !host.Is6()
}
