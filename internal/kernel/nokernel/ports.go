package nokernel

import (
	"context"
	"net"
	"net/netip"
	"os"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

type ports struct{}

func noPorts() error { return Unsupported("published ports") }

func (ports) Do(fn func() error) error { return fn() }

func (ports) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, address)
}

func (p ports) DialChecked(ctx context.Context, network, address string) (net.Conn, error) {
	return p.Dial(ctx, network, address)
}

func (ports) Bind(context.Context, netstate.Protocol, netip.AddrPort, bool) (*os.File, error) {
	return nil, noPorts()
}

func (ports) Admit(netstate.Protocol, *os.File) error { return noPorts() }

func (ports) InUse(context.Context, netstate.Protocol, netstate.PortRange) ([]netstate.PortUse, error) {
	return nil, noPorts()
}

func (ports) Ephemeral(context.Context) (first, last uint16, reserved []netstate.PortRange, err error) {
	return 0, 0, nil, noPorts()
}

func (ports) Probes(context.Context, string) (sys.ProbeSocket, error) {
	return nil, Unsupported("liveness probes")
}

func (ports) Arrivals() (sys.Arrivals, error) {
	return nil, Unsupported("published services")
}

func (ports) Segments(context.Context, netip.Addr) ([]netstate.Segment, error) { return nil, nil }

func (ports) Uplink(context.Context, netip.Addr) (netstate.Uplink, error) {
	return netstate.Uplink{}, Unsupported("floating addresses")
}

func (ports) WatchSegments(func()) (stop func(), err error) { return func() {}, nil }

func (ports) RunCommand(context.Context, []string, []string) error {
	return Unsupported("floating addresses")
}

func (ports) Election(context.Context, netstate.Segment, netip.Addr) (sys.ElectionSocket, error) {
	return nil, Unsupported("floating addresses")
}

func (ports) DHCP(context.Context, string, uint32) (cnm.ClientSocket, error) {
	return nil, Unsupported("DHCP")
}
