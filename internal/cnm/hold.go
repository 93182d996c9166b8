package cnm

import (
	"net/netip"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

const (
	// LongestHold is the longest time for which a hold can be begun or renewed. A host ignores a hold that ends later, so that a
	// wrong clock cannot block a port for long.
	LongestHold = time.Minute
	// LongestHealthWait is how long a hold waits for the health check of a successor that listens. The check may itself need a
	// connection that the hold blocks.
	LongestHealthWait = 30 * time.Second
	// MaxHeldPorts limits the ports of one hold, and maxHolds the holds of one network, since all hosts store them.
	MaxHeldPorts = 64
	maxHolds     = 500
)

// LabelHoldUntilHealthy is a label of a Docker container. If the container is a successor, its holds wait for its health check.
const LabelHoldUntilHealthy = "dnet-compose.hold-until-healthy"

// Hold makes new TCP connections wait while a container is replaced. Their SYNs are dropped, so the clients send them again
// until a successor is ready. A hold only ever drops packets, and gives nobody a right.
type Hold struct {
	Project string `json:"project"`
	// Container is the name of the container that is being replaced, for messages.
	Container string `json:"container"`
	// Endpoint and EndpointID are the name and the ID of its endpoint.
	Endpoint   string `json:"endpoint"`
	EndpointID string `json:"endpointID"`
	// Holder is the [HolderOf] the container and of its successors.
	Holder string `json:"holder"`
	// Addresses and MAC are the endpoint's. All hosts answer ARP and neighbour discovery for them until the hold ends.
	Addresses []netip.Addr `json:"addresses"`
	MAC       netstate.MAC `json:"mac"`
	// Services lists the load-balanced services of which the container is a backend.
	Services []string `json:"services,omitempty"`
	// Ports are the TCP ports on which the container listens.
	Ports []uint16 `json:"ports"`
	// Published are the host ports that lead to the successor, on the hosts with the IDs in Hosts. An unspecified address
	// stands for all addresses.
	Published []netip.AddrPort `json:"published,omitempty"`
	Hosts     []string         `json:"hosts,omitempty"`
	// Until is when the hold expires, unless it is renewed.
	Until time.Time `json:"until"`
}

// Holds lists the holds of one network. Its methods do not modify it.
type Holds []Hold

// Equal reports whether two lists are equal.
func (all Holds) Equal(o Holds) bool {
	return slices.EqualFunc(all, o, func(a, b Hold) bool {
		sameLists := slices.Equal(a.Addresses, b.Addresses) && slices.Equal(a.Services, b.Services) && slices.Equal(a.Ports, b.Ports) &&
			slices.Equal(a.Published, b.Published) && slices.Equal(a.Hosts, b.Hosts)
		return sameLists && a.EndpointID == b.EndpointID && a.Holder == b.Holder && a.Until.Equal(b.Until)
	})
}

// InForce returns the holds that are in force at a time.
func (all Holds) InForce(now time.Time) Holds {
	return slices.DeleteFunc(slices.Clone(all), func(h Hold) bool { return !h.Until.After(now) || h.Until.Sub(now) > LongestHold })
}

// Replaces reports whether a hold is for the endpoint with an ID.
func (all Holds) Replaces(endpointID string) bool {
	return slices.ContainsFunc(all, func(h Hold) bool { return h.EndpointID == endpointID })
}

// Concerning returns the holds of which a local endpoint is the subject or a successor.
func (all Holds) Concerning(ep *Endpoint, sb *Sandbox) Holds {
	return slices.DeleteFunc(slices.Clone(all), func(h Hold) bool { return h.EndpointID != ep.ID && h.Holder != HolderOf(ep, sb) })
}

// CheckHolds validates the holds of a network.
func CheckHolds(all Holds) error {
	if len(all) > maxHolds {
		return invalid("holds: there would be %d, and the limit is %d", len(all), maxHolds)
	}

	for _, h := range all {
		hasNoPort := func(p netip.AddrPort) bool { return !p.IsValid() || p.Port() == 0 }
		if len(h.Ports) == 0 || max(len(h.Ports), len(h.Published)) > MaxHeldPorts || slices.ContainsFunc(h.Published, hasNoPort) {
			return invalid("container %q: want 1 to %d ports, and at most as many published ones", h.Container, MaxHeldPorts)
		}
		for _, name := range slices.Concat([]string{h.Project, h.Container, h.Holder}, h.Hosts) {
			if err := CheckHostName(name); err != nil {
				return err
			}
		}
	}
	return nil
}

// HoldsIn returns the holds that are in force in a network.
func HoldsIn(v *View, networkID string) Holds { return v.Elsewhere(networkID).holds() }

func (e *RemoteEndpoints) holds() Holds {
	if e == nil {
		return nil
	}
	return e.Holds
}

// ChangesHolds reports whether a pair begins, renews or ends a hold.
func ChangesHolds(p Pair[RemoteEndpoints]) bool { return !p.Was.holds().Equal(p.Is.holds()) }

// Holds returns the holds that are in force in the directory's network.
func (d Directory) Holds() Holds { return d.holds }

// WaitingFor returns the hold for which new connections to a service wait, or nil. They wait until a backend is ready that
// is not being replaced.
func (d Directory) WaitingFor(service Named) *Hold {
	i := slices.IndexFunc(d.holds, func(h Hold) bool { return slices.Contains(h.Services, service.Names[0]) })
	canServe := func(b Backend) bool { return RankOf(b, false) == RankReady && !d.holds.Replaces(b.ID) }
	if i < 0 || slices.ContainsFunc(d.Backends(service), canServe) {
		return nil
	}
	return &d.holds[i]
}

// AwaitsSuccessor reports whether the connections to a hold's published ports still wait on this host.
func AwaitsSuccessor(v *View, networkID string, h Hold) bool {
	d := DirectoryOf(v, networkID)
	if len(h.Services) > 0 {
		return slices.ContainsFunc(h.Services, func(name string) bool { return d.WaitingFor(d.Service(name)) != nil })
	}

	return !slices.ContainsFunc(v.EndpointsOf(networkID), func(ep *Endpoint) bool {
		sb := v.Sandbox(ep.SandboxID)
		if sb == nil || HolderOf(ep, sb) != h.Holder || d.holds.Replaces(ep.ID) {
			return false
		}

		return !sb.MayAwaitHealth() && !sb.Runtime.NotListening && !sb.Runtime.Exited
	})
}

// MayAwaitHealth reports whether a successor must get no connections yet, even on a port on which it listens. That is also so until
// Docker has described the container, since only then is its health check known.
func (s *Sandbox) MayAwaitHealth() bool {
	return s.Runtime.AwaitsHealth || (s.Namespace.Kind == Handover && s.Runtime.ID == "")
}
