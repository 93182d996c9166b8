package nodeport

import (
	"cmp"
	"context"
	"hash/crc32"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/policy"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/portmap/proxy"
)

// This file runs the userland proxy for ports that a service publishes at [::]. The proxy accepts the IPv6 clients for which
// the firewall has no IPv6 backend, and relays them over IPv4.

// relays reports whether the userland proxy listens for IPv6 clients at b's ports.
func (s service) relays(b cnm.PortBinding) bool {
	return slices.ContainsFunc(s.ports, func(p cnm.PortBinding) bool { return p.HostIP.IsUnspecified() && canProxy(p) && includes(p, b) })
}

// entrances returns the value for netstate.IngressPort.Addresses. It must include the address to which the proxy itself
// connects.
func (p publication) entrances() []netip.Addr {
	if p.relayed && len(p.addresses) > 0 {
		return append(slices.Clone(p.addresses), loopback4())
	}
	return p.addresses
}

func (f *Feature) balancer(key portKey) proxy.Balancer {
	return func(client netip.Addr) (proxy.Dialer, netip.AddrPort) {
		switch r := f.relay(key, client); {
		case r.Refusal != 0:
			return nil, r.Target
		case r.Direct:
			return f.Sockets.DialChecked, r.Target
		default:
			return f.Sockets.Dial, r.Target
		}
	}
}

// relay decides where to relay a client. Normally that is the published IPv4 port, whose rules balance over all hosts. But
// the backend's policies then see this host's address, and must allow it too. So if there are policies, relay prefers a
// local backend, for which the proxy can mark the connection as already checked.
func (f *Feature) relay(key portKey, client netip.Addr) cnm.Relay {
	f.mu.Lock()
	p, is := find(f.published, key)
	f.mu.Unlock()
	if !is || !p.relayed {
		return cnm.Relay{Refusal: cnm.RelayNoBackend}
	}
	chosen, _ := f.chosen(p, four)
	if len(chosen) == 0 {
		return cnm.Relay{Refusal: cnm.RelayNoBackend}
	}
	port := netip.AddrPortFrom(f.ownIPv4(), key.port)
	if client.IsLoopback() && port.IsValid() { // a process of the host, as at 127.0.0.1
		return cnm.Relay{Target: port}
	}
	a := f.admit(p, chosen, cnm.Packet{Protocol: key.protocol, Port: p.port, Source: client.WithZone("")})
	switch {
	case len(a.local) > 0 && (a.restricted || !port.IsValid()):
		target := pick(a.local, client, p.affinity || netstate.Protocol(key.protocol) == netstate.UDP)
		return cnm.Relay{Target: netip.AddrPortFrom(target, p.port), Direct: true}
	case a.refusal != 0 || !port.IsValid():
		return cnm.Relay{Refusal: cmp.Or(a.refusal, cnm.RelayNoIPv4)}
	}
	return cnm.Relay{Target: port}
}

// pick chooses a target at random or, if steady is true, by rendezvous hashing of the client's address.
func pick(targets []netip.Addr, client netip.Addr, steady bool) netip.Addr {
	if !steady {
		return targets[rand.IntN(len(targets))]
	}
	weight := func(target netip.Addr) uint64 {
		return mix(uint64(crc32.ChecksumIEEE(append(client.AsSlice(), target.AsSlice()...))))
	}
	return slices.MaxFunc(targets, func(a, b netip.Addr) int { return cmp.Compare(weight(a), weight(b)) })
}

// admission is the result of checking one client against the policies of a service's backends.
type admission struct {
	// local has the addresses of this host's backends that allow the client.
	local []netip.Addr
	// restricted is true if any backend has policies, and refusal is set if any may refuse the client.
	restricted bool
	refusal    cnm.RelayRefusal
}

// admit evaluates the policies of every backend that a connection to the published port could reach.
func (f *Feature) admit(p publication, chosen []member, packet cnm.Packet) (a admission) {
	v, hosts := f.Core.View(), make(map[string]bool)
	for _, m := range chosen {
		if m.host != "" {
			hosts[m.host] = true
			continue
		}
		ep := v.Endpoint(m.id)
		if ep == nil || ep.SandboxID == "" { // it has left since the last refresh
			continue
		}
		target, _ := f.Drivers.Reached(v, ep.SandboxID)
		allowed, restricted := policy.ProxiedToBackend(v, ep, target, packet)
		a.restricted = a.restricted || restricted
		if !allowed {
			a.refusal = cnm.RelayDenied
		} else if target.IsValid() {
			a.local = append(a.local, target)
		}
	}
	a.addRemote(v, p, hosts, packet)
	return a
}

// addRemote checks the client against all backends on the given hosts. That includes unready ones, because each host chooses
// among its own backends.
func (a *admission) addRemote(v *cnm.View, p publication, hosts map[string]bool, packet cnm.Packet) {
	n, remotes := cmp.Or(v.Network(p.network.ID), p.network), cnm.RemotesOf(v, p.network.ID)
	for _, m := range p.members {
		r := remotes.Get(m.id)
		if r == nil || !hosts[m.host] || !m.reached[four] {
			continue
		}
		rules := cnm.RulesFor(n, r.Labels)
		a.restricted = a.restricted || len(rules) > 0 || r.OtherPolicies
		if !rules.Verdict(v, packet).Allowed() {
			a.refusal = cnm.RelayDenied
		} else if r.OtherPolicies {
			a.refusal = cmp.Or(a.refusal, cnm.RelayUnknownPolicies)
		}
	}
}

// ownAddress is an address of this host, with the time of its lookup.
type ownAddress struct {
	address netip.Addr
	found   time.Time
}

// ownIPv4 returns an IPv4 address of this host at which the proxy can connect to published ports, or the zero Addr. The
// result is cached for only a second, because the address can appear late or change.
func (f *Feature) ownIPv4() netip.Addr {
	if last := f.entrance.Load(); last != nil && time.Since(last.found) < time.Second {
		return last.address
	}
	ctx, cancel := context.WithTimeout(context.Background(), awaitTime)
	defer cancel()
	own := ownAddress{found: time.Now()}
	if outside := f.Underlay.Outside(ctx); outside.Is4() {
		own.address = outside
	} else if inCluster := f.Core.View().Self().Address; inCluster.Is4() && f.Underlay.Source(ctx, inCluster) == inCluster {
		own.address = inCluster
	}
	f.entrance.Store(&own)
	return own.address
}
