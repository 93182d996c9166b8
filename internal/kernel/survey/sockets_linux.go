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

// instance is the kernel.Options.Instance of the temporary kernel.Host that lists the host's ports. That Host creates no
// links or rules, so the name never appears in the kernel.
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
		// Test the port by binding it. The kernel's socket lists omit a TCP socket that is bound but not listening.
		socket, err := host.Ports().Bind(ctx, p.Protocol, p.Address, false)
		if err == nil {
			t.report.Free = append(t.report.Free, p)
			err = socket.Close()
		}
		// Three bind errors only mean that the port is not free, and do not fail the survey: the port is in use, the
		// protocol is unsupported, or the address does not belong to the host.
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
			out = append(out, Port{protocol, u.Address, u.Waiting, u.Full})
		}
	}
	return out, nil
}

// Connect opens a TCP connection from the namespace at path, and closes it without sending data. The source address may be zero.
func Connect(ctx context.Context, path string, source netip.Addr, to netip.AddrPort) error {
	var dialer net.Dialer
	if source.IsValid() {
		dialer.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(source, 0))
	}
	return inNamespace(path, func() error {
		conn, err := dialer.DialContext(ctx, "tcp", to.String()) // with a literal address, this goroutine creates the socket
		if err == nil {
			_ = conn.Close() // nothing was written
		}
		return err
	})
}
