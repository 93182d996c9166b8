package survey

import (
	"context"
	"errors"
	"net"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/netstate"
)

func addrFromIP(ip net.IP) (netip.Addr, bool) {
	address, ok := netip.AddrFromSlice(ip)
	return address.Unmap(), ok
}

// instance is the kernel.Options.Instance used when the host is opened to list its ports. No link or rule gets this
// name.
const instance = "survey"

func (t *surveyor) sockets(ctx context.Context) (err error) {
	host, err := kernel.Open(kernel.Options{HostNamespace: t.options.HostNamespace, Instance: instance})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, host.Close()) }()
	if t.report.Sockets, err = inUse(ctx, host); err != nil {
		return err
	}
	for _, p := range t.options.Ports {
		// A bound socket that does not listen appears in no list, so the only test is to bind the port.
		socket, err := host.Ports().Bind(ctx, p.Protocol, p.Address, false)
		if err == nil {
			t.report.Free = append(t.report.Free, p)
			err = socket.Close()
		}
		// A port that is in use, has an unsupported protocol or is not on a host address is left out of the free ports,
		// but is not an error.
		if err != nil && !errors.Is(err, cnm.Exists) && !errors.Is(err, cnm.Unsupported) && !errors.Is(err, cnm.Invalid) {
			return err
		}
	}
	return nil
}

// Sockets returns the TCP listeners and all UDP sockets in the namespace at path.
func Sockets(ctx context.Context, path string) (sockets []Port, err error) {
	host, err := kernel.Open(kernel.Options{HostNamespace: path, Instance: instance})
	if err != nil {
		return nil, cnm.Wrap("look for sockets", err)
	}
	defer func() { err = errors.Join(err, host.Close()) }()
	sockets, err = inUse(ctx, host)
	return sockets, cnm.Wrap("look for sockets", err)
}

func inUse(ctx context.Context, host kernel.Host) ([]Port, error) {
	var out []Port
	for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP} {
		used, err := host.Ports().InUse(ctx, protocol, netstate.PortRange{First: 1, Last: 65535})
		if err != nil {
			return nil, err
		}
		for _, u := range used {
			out = append(out, Port{protocol, u.Address})
		}
	}
	return out, nil
}
