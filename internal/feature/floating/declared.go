package floating

import (
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// Service names a service that is published at a floating address.
type Service struct {
	NetworkID, Name string
}

// declaration lists the services that are published at one floating address, and their constraints.
type declaration struct {
	services []Service
	// limits has the hosts that may publish each service.
	limits []cnm.EntryHosts
	// global is true if any of the services is in a cluster network, and local if any is in a host-local network.
	global, local bool
}

// admits reports whether every service at the floating address may be published on a host.
func (d *declaration) admits(host cnm.Node) bool {
	return !slices.ContainsFunc(d.limits, func(hosts cnm.EntryHosts) bool { return !hosts.Includes(host.ID, host.Name) })
}

// declared returns the services that use each floating address. The "complete" result is false if services may be
// missing, because this host has not yet learned the other hosts' endpoints in some network.
func declared(v *cnm.View) (all map[netip.Addr]*declaration, complete bool) {
	all, complete = make(map[netip.Addr]*declaration), true
	for _, n := range v.Networks() {
		complete = complete && (n.Scope != cnm.Global || n.Dynamic || v.Elsewhere(n.ID) != nil)
		ports, hosts := make(map[string][]cnm.PortBinding), make(map[string]cnm.EntryHosts)
		for id, r := range cnm.RemotesOf(v, n.ID).All() {
			switch {
			case !r.Service:
				ports[r.MemberOf] = append(ports[r.MemberOf], r.IngressPorts...)
			case v.Endpoint(id) == nil: // skip the remote record of a service that has just moved to this host
				ports[r.Name], hosts[r.Name] = append(ports[r.Name], r.IngressPorts...), cnm.EntryHostsOf(r.IngressHosts, r.Reservations)
			}
		}
		for _, ep := range v.EndpointsOf(n.ID) {
			if ep.Balanced {
				ports[ep.Name], hosts[ep.Name] = append(ports[ep.Name], ep.IngressPorts...), cnm.EntryHostsOf(ep.IngressHosts, ep.Reservations)
			} else if ep.SandboxID != "" {
				ports[ep.Service] = append(ports[ep.Service], ep.IngressPorts...)
			}
		}
		for name, bindings := range ports {
			for _, address := range cnm.FloatingAddresses(bindings) {
				if !address.IsGlobalUnicast() { // the address may come from another host's record, which is not trusted
					continue
				}
				if all[address] == nil {
					all[address] = &declaration{}
				}
				all[address].add(n, name, hosts[name])
			}
		}
	}
	return all, complete
}

func (d *declaration) add(n *cnm.Network, service string, hosts cnm.EntryHosts) {
	d.services = append(d.services, Service{n.ID, service})
	d.global, d.local = d.global || n.Scope == cnm.Global, d.local || n.Scope != cnm.Global
	d.limits = append(d.limits, hosts)
}
