package bridge

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/netstate/firewall"
)

// PortBindings expands a requested binding into one binding per host address, all with the same host port. In gateway
// modes without NAT, a resulting binding has no host address or host port, and only opens the container's own port in
// the firewall.
func (d *Driver) PortBindings(n *cnm.Network, ep *cnm.Endpoint, asked cnm.PortBinding) ([]cnm.PortBinding, error) {
	o, err := parseNetwork(n)
	if err != nil {
		return nil, err
	}
	p := publisher{d: d, network: n, options: o, endpoint: ep, asked: asked}
	out, err := p.expand()
	if err != nil {
		what := fmt.Sprintf("published port %s/%d", netstate.Protocol(asked.Protocol), asked.Port)
		return nil, cnm.Wrap(what, err)
	}
	return out, nil
}

// publisher expands one requested port binding into a binding for each host address.
type publisher struct {
	d        *Driver
	network  *cnm.Network
	options  *network
	endpoint *cnm.Endpoint
	asked    cnm.PortBinding
}

func refuse(format string, values ...any) error {
	return cnm.E("", cnm.Invalid, fmt.Errorf(format, values...))
}

func (p *publisher) expand() ([]cnm.PortBinding, error) {
	if p.network.Internal {
		return nil, refuse("network %q is internal, and cannot be reached from outside", p.network.Name)
	}
	targets, err := p.targets()
	if err != nil {
		return nil, err
	}
	var out []cnm.PortBinding
	for _, host := range p.hosts() {
		if binding, ok := p.bind(host, targets); ok {
			out = append(out, binding)
		}
	}
	if len(out) == 0 {
		return nil, p.unreachable()
	}
	for _, binding := range out {
		if p.d.config.Rootless && !binding.Proxy {
			return nil, cnm.E("", cnm.Unsupported, errors.New("without root, only TCP and UDP ports of networks with NAT can be published"))
		}
		if p.options.translates(binding.IP) && p.filterOff(binding.IP) && !binding.Proxy {
			return nil, cnm.E("", cnm.Unsupported, errors.New("the driver's firewall is disabled; enable it, or set userlandproxy (in Go, EnableUserlandProxy)"))
		}
	}
	return out, nil
}

// targets returns the container addresses to publish, IPv4 first.
func (p *publisher) targets() ([]netip.Addr, error) {
	var out []netip.Addr
	for _, own := range []netip.Prefix{p.endpoint.IPv4, p.endpoint.IPv6} {
		if own.IsValid() && (!p.asked.IP.IsValid() || p.asked.IP == own.Addr()) {
			out = append(out, own.Addr())
		}
	}
	if len(out) == 0 {
		return nil, refuse("container address %s is not one of the endpoint's", p.asked.IP)
	}
	return out, nil
}

// hosts returns the host addresses on which to publish the port. It uses the first of these that is set: the binding's
// own address, the network's default, and the driver's default. If none is set, it returns 0.0.0.0 and ::.
func (p *publisher) hosts() []netip.Addr {
	for _, address := range []netip.Addr{p.asked.HostIP, p.options.binding, p.d.config.BindingIP} {
		if address.IsValid() {
			return []netip.Addr{address}
		}
	}
	return []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}
}

// bind returns the port binding for one host address. It returns false if that host address cannot be forwarded to any
// of the container's addresses.
func (p *publisher) bind(host netip.Addr, targets []netip.Addr) (cnm.PortBinding, bool) {
	target, ok := p.target(host, targets)
	if !ok {
		return cnm.PortBinding{}, false
	}
	binding := p.asked
	binding.HostIP, binding.IP, binding.Proxy = host, target, p.proxied(host)
	if !p.options.translates(target) {
		binding.HostIP, binding.HostPort, binding.HostPortEnd, binding.Proxy = netip.Addr{}, 0, 0, false
	}
	return binding, true
}

// target returns the container address to which the given host address forwards, and whether there is one. It prefers
// the container's address of the same IP family. If there is none, an IPv6 host address can forward to the container's
// IPv4 address through the userland proxy.
func (p *publisher) target(host netip.Addr, targets []netip.Addr) (netip.Addr, bool) {
	for _, target := range targets {
		if target.Is4() == host.Is4() {
			return target, true
		}
	}
	proxied := host.Is6() && p.proxied(host) && !p.options.noProxy6To4 && p.options.translates(targets[0])
	return targets[0], proxied
}

// proxiedRow is the longest port range that gets a userland proxy automatically, since each proxied port needs a
// listening socket. The limit does not apply if the configuration enables the proxy.
const proxiedRow = 256

// proxied reports whether the port needs a userland proxy on the given host address. The proxy relays the traffic that
// the kernel cannot DNAT: connections to ::1, and connections from IPv6 clients to an IPv4 container. If the
// configuration enables the proxy, it also relays connections to the IPv4 loopback. SCTP is never proxied.
func (p *publisher) proxied(host netip.Addr) bool {
	if p.asked.Protocol == uint8(netstate.SCTP) {
		return false
	}
	byKernel := host.Is4() || (!host.IsUnspecified() && !host.IsLoopback() && !p.crosses())
	return p.d.config.UserlandProxy || p.d.config.Rootless || (!byKernel && p.asked.Count() <= proxiedRow)
}

// crosses reports whether the port forwards only to the container's IPv4 address. IPv6 clients can reach such a port
// only through the userland proxy.
func (p *publisher) crosses() bool { return !p.endpoint.IPv6.IsValid() || p.asked.IP.Is4() }

// unreachable returns the error that explains why no host address can reach the container.
func (p *publisher) unreachable() error {
	host := p.hosts()[0]
	if host.Is4() {
		return refuse("the endpoint has no IPv4 address to be reached at from %s", host)
	}
	return refuse("the endpoint has no IPv6 address to be reached at from %s; IPv6 is proxied to IPv4, "+
		"unless the network's option %s, SCTP, or a range of more than %d ports forbids it", host, optNoProxy, proxiedRow)
}

func (o *network) translates(target netip.Addr) bool {
	if target.Is6() {
		return o.mode6.Translates()
	}
	return o.mode4.Translates()
}

func (p *publisher) filterOff(target netip.Addr) bool {
	if target.Is6() {
		return p.d.config.NoFilter6
	}
	return p.d.config.NoFilter4
}

// Publications returns the firewall rules that forward and admit traffic to the endpoint's published ports.
func (d *Driver) Publications(n *cnm.Network, ep *cnm.Endpoint) ([]netstate.Intent, error) {
	o, err := parseNetwork(n)
	if err != nil {
		return nil, err
	}
	policy := d.policy(n, o)
	var out []netstate.Intent
	for _, b := range ep.Published {
		switch {
		case b.IP.Is6() && d.config.NoFilter6, b.IP.Is4() && d.config.NoFilter4:
		case b.HostIP.Is6() && b.IP.Is4():
			// No firewall rule: only the userland proxy can relay from an IPv6 host address to an IPv4 container.
		default:
			out = append(out, policy.Publish(firewall.Publication{
				Protocol: netstate.Protocol(b.Protocol), Host: b.HostIP, HostPort: b.HostPort,
				Target: b.IP, Port: b.Port, Count: b.Count(),
			})...)
		}
	}
	return out, nil
}
