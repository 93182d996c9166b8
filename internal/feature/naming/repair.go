package naming

import (
	"context"
	"net"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
)

// sockets are those of a DNS server.
type sockets struct {
	packets net.PacketConn
	streams net.Listener
}

// LacksRules reports whether a container has deleted the rules that lead to its DNS server.
func (f *Feature) LacksRules(ctx context.Context, sb *cnm.Sandbox) (bool, error) {
	s := f.socketsOf(sb.ID)
	if s == nil {
		return false, nil
	}
	there, err := f.Host.Container().Redirects(ctx, sb.Namespace.Path, s.packets.LocalAddr(), s.streams.Addr())
	return !there && err == nil, err
}

// RestoreRules writes these rules again.
func (f *Feature) RestoreRules(ctx context.Context, sb *cnm.Sandbox) error {
	s := f.socketsOf(sb.ID)
	if s == nil {
		return nil
	}
	return f.Host.Container().Resume(ctx, sb.Namespace.Path, netip.AddrPortFrom(resolverAddress(), dnsPort), s.packets, s.streams)
}

func (f *Feature) socketsOf(sandboxID string) *sockets {
	if b := f.known(sandboxID); b != nil && b.serves() {
		return b.sockets.Load()
	}
	return nil
}

// ServerAddresses returns where a sandbox's DNS server listens; zero without one.
func (f *Feature) ServerAddresses(sandboxID string) (udp, tcp netip.AddrPort) {
	if s := f.socketsOf(sandboxID); s != nil {
		udp, _ = netip.ParseAddrPort(s.packets.LocalAddr().String()) // it is one of a socket
		tcp, _ = netip.ParseAddrPort(s.streams.Addr().String())
	}
	return udp, tcp
}
