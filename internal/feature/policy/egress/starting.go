package egress

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolver"
)

// A container can send its first DNS query before the daemon knows the container's labels, or its port on Docker's
// gateway bridge. Until the daemon knows both, an enforced policy drops the container's packets. Flow recordings and
// policies in audit mode must not drop packets, so for those the daemon briefly delays the query instead.

// AwaitsGateway reports whether sb is a starting Docker container whose port on Docker's gateway bridge is not known
// yet.
func AwaitsGateway(v *cnm.View, sb *cnm.Sandbox) bool {
	if sb.Namespace.Kind != cnm.Handover {
		return false
	}
	members := v.Members(sb.ID)
	return slices.ContainsFunc(members, labelled(cnm.LabelsPending)) && lacksGateway(sb, members)
}

func awaitsLabels(v *cnm.View, sb *cnm.Sandbox) bool {
	return sb.Runtime.Name == "" && slices.ContainsFunc(v.Members(sb.ID), labelled(cnm.LabelsPending))
}

// mayBeAudited reports whether any of the container's networks has an egress policy in audit mode.
func mayBeAudited(v *cnm.View, sb *cnm.Sandbox) bool {
	return slices.ContainsFunc(v.Members(sb.ID), func(ep *cnm.Endpoint) bool {
		n := v.Network(ep.NetworkID)
		return n != nil && slices.ContainsFunc(n.Policies, func(p cnm.Policy) bool { return p.Egress != nil && p.Egress.Audit })
	})
}

// isNew reports whether a sandbox was created less than startTime ago. If an older sandbox is still starting, its
// container runtime has crashed.
func isNew(sb *cnm.Sandbox) bool { return time.Since(sb.Created) < startTime }

// expects reports whether a DNS query from an unknown address might come from a starting container whose traffic is
// recorded or audited.
func (f *Feature) expects(m *moment, o Observer) bool {
	return slices.ContainsFunc(m.starting(), func(sb *cnm.Sandbox) bool {
		return isNew(sb) && ((o.Recording() && o.Records(sb.ID)) || mayBeAudited(f.Core.View(), sb))
	})
}

// onGateway reports whether the client's IP address is in a subnet of Docker's gateway bridge. The bridge may not exist
// yet, because Docker creates it only when the first container needs it.
func (f *Feature) onGateway(m *moment, client netip.Addr) bool {
	subnets := m.gateway.Load()
	if subnets == nil {
		found, err := f.Links.HostSubnets(context.Background(), cnm.GatewayNetwork) // needs no deadline, because it waits only for the kernel
		if err != nil || len(found) == 0 {
			return false
		}
		subnets = &found
		m.gateway.Store(subnets)
	}
	return slices.ContainsFunc(*subnets, func(p netip.Prefix) bool { return p.Contains(client) })
}

// newcomer is the resolver.Gate for a client on Docker's gateway bridge whose address matched no sandbox when its query
// arrived.
type newcomer struct {
	f        *Feature
	client   netip.Addr
	observer Observer
}

// Ask implements resolver.Gate. It delays the query while the unknown sender may still turn out to be a container whose
// traffic is recorded or audited. Once the sender is identified, its egress policies decide.
func (n newcomer) Ask(name string) resolver.Verdict {
	m := n.f.now.Load()
	id, known := m.clients()[n.client]
	if !known && n.f.expects(m, n.observer) {
		return resolver.Verdict{Undecided: m.over, Lenient: true}
	}
	if gate := n.f.Gate(id, n.observer); gate != nil {
		return gate.Ask(name)
	}
	return resolver.Verdict{}
}

// Answered implements resolver.Gate. The client's IP address matched no container when the query arrived. If the
// address matches one now, Answered passes the DNS answer to that container's Gate.
func (n newcomer) Answered(a resolver.Answer) error {
	if gate := n.f.Gate(n.f.now.Load().clients()[n.client], n.observer); gate != nil {
		return gate.Answered(a)
	}
	return nil
}
