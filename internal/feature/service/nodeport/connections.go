package nodeport

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// tcpBackends returns, sorted, the backends to which the port's established TCP connections may still be forwarded.
func (p publication) tcpBackends(v *cnm.View, number func(host string) int) (out []netstate.IngressBackend) {
	for _, m := range p.members {
		if m.lost {
			continue
		}
		if m.host != "" {
			out = append(out, netstate.IngressBackend{Host: number(m.host), Down: m.down})
		}
		for _, address := range m.addresses(v) {
			out = append(out, netstate.IngressBackend{IPv6: address.Is6(), Target: netip.AddrPortFrom(address, p.port)})
		}
	}
	slices.SortFunc(out, func(a, b netstate.IngressBackend) int {
		return cmp.Or(cmp.Compare(a.Host, b.Host), a.Target.Compare(b.Target))
	})
	return slices.Compact(out)
}

// addresses returns the addresses at which a local backend is reached. New connections go only to the addresses in
// m.targets, but older connections may still use any of the others.
func (m member) addresses(v *cnm.View) []netip.Addr {
	out := slices.DeleteFunc(m.targets[:], func(a netip.Addr) bool { return !a.IsValid() })
	if m.endpoint == nil {
		return out
	}
	return append(out, cnm.BackendAddresses(v, m.endpoint)...)
}

// disconnected returns the addresses of the local backends that have left their sandbox. It checks only the backends of
// TCP ports that were unpublished, or whose port range changed size. The "before" and "after" parameters are the old
// and new sets of published ports.
func disconnected(v *cnm.View, before, after map[portKey]publication) (out []netip.Addr) {
	for key, p := range before {
		if key.protocol != uint8(netstate.TCP) || after[key].count == p.count {
			continue
		}
		for _, m := range p.members {
			if ep := v.Endpoint(m.id); m.endpoint != nil && (ep == nil || ep.SandboxID != m.endpoint.SandboxID) {
				out = append(out, m.addresses(v)...)
			}
		}
	}
	slices.SortFunc(out, netip.Addr.Compare)
	return slices.Compact(out)
}
