package diag

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
)

const (
	// ConnectTime is the timeout for test connections. It allows for one lost SYN.
	ConnectTime = 2500 * time.Millisecond
	// maxPerPort limits the test connections of one check to one port.
	maxPerPort = 8
	// MaxConnections limits the test connections of one check in total. Each port gets at least one.
	MaxConnections = 512
)

// Connections counts the results of test connections to one published port. Tried is zero if the port was not tested
// because a policy might refuse the test client.
type Connections struct {
	Port    uint16 `json:"port"`
	Tried   int    `json:"tried"`
	Refused int    `json:"refused,omitempty"`
	// Lost counts the connections that timed out or found the host unreachable.
	Lost int `json:"lost,omitempty"`
}

// count adds the result of one of the connections that were tried.
func (c *Connections) count(err error) {
	if errors.Is(err, syscall.ECONNREFUSED) {
		c.Refused++
	} else if err != nil {
		c.Lost++
	}
}

// ConnectToServices opens test TCP connections to the given ports of the address "to", and returns the results by port. It tests
// only ports at which a service with ready backends is published, and sends no data. The source parameter is the client
// address against which policies are checked; it is the zero Addr if unknown.
func ConnectToServices(ctx context.Context, e *engine.Engine, source, to netip.Addr, ports []uint16) []Connections {
	ctx, cancel := context.WithTimeout(ctx, ConnectTime)
	defer cancel()
	out := make([]Connections, 0, len(ports))
	for _, port := range ports {
		service, published := e.PublishedAtAddress(netstate.TCP, port, to)
		if !published || service.InRange || ReadyBackends(service) == 0 {
			continue
		}
		c := Connections{Port: port}
		if admits(e, service, source) { // try several connections, because each one reaches only one backend
			c.Tried = max(1, min(2*ReadyBackends(service)-1, maxPerPort, MaxConnections/len(ports)))
		}
		out = append(out, c)
	}
	var mu sync.Mutex // guards the counts of failures
	var group sync.WaitGroup
	for i := range out {
		c := &out[i]
		for range c.Tried {
			group.Go(func() {
				err := e.Connect(ctx, netip.AddrPortFrom(to, c.Port))
				mu.Lock()
				defer mu.Unlock()
				c.count(err)
			})
		}
	}
	group.Wait()
	return out
}

// ReadyBackends counts the backends that get the new connections to a published service.
func ReadyBackends(service engine.PublishedService) (total int) {
	for _, count := range service.Ready {
		total += count
	}
	return total
}

// admits reports whether an external client is certain to be allowed to connect to a published service. The policies of
// every backend must allow the client.
func admits(e *engine.Engine, service engine.PublishedService, client netip.Addr) bool {
	packet := cnm.Packet{Protocol: uint8(netstate.TCP), Port: service.Port, Source: client}
	for _, backend := range cnm.PublishedBackends(e.View(), service.Network.ID, service.Service) {
		// Traffic through a container's gateway interface is subject to the policies of all its networks.
		for n, labels := range labelsByNetwork(e, service.Network, backend.ID, backend.Addresses) {
			if !cnm.RulesFor(n, labels).Verdict(e.View(), packet).Allowed() {
				return false
			}
		}
	}
	return true
}

// labelsByNetwork returns the labels that an endpoint's container has in each of its networks. The caller needs every
// network, because traffic that enters through the container's gateway interface is subject to the policies of all of
// them.
func labelsByNetwork(e *engine.Engine, own *cnm.Network, endpointID string, addresses []netip.Addr) map[*cnm.Network]map[string]string {
	v, out := e.View(), make(map[*cnm.Network]map[string]string)
	if ep := v.Endpoint(endpointID); ep != nil {
		for _, member := range v.Members(ep.SandboxID) {
			if n := v.Network(member.NetworkID); n != nil {
				out[n] = cnm.LabelsOf(member, v.Sandbox(ep.SandboxID))
			}
		}
		return out
	}
	if len(addresses) == 0 {
		return out
	}
	place := PlaceOf(e, own.ID, addresses[0])
	for _, n := range v.Networks() {
		if place == nil || len(n.Policies) == 0 {
			continue
		}
		for _, other := range e.Elsewhere(n.ID) {
			if other.Node == place.Node && other.Container == place.Container && (n.ID != own.ID || other.Name == place.Name) {
				out[n] = other.Labels
			}
		}
	}
	return out
}

// connectBack has try open test connections to the host that requested them, acting as an outside client. That host is
// untrusted and cannot choose the target: it is always its verified address. Nothing is tried if a test for the same host is
// already running.
func (m *meter) connectBack(ctx context.Context, asker string, try func(e *engine.Engine, source, to netip.Addr) []Connections) (out Measurement) {
	if _, busy := m.connecting.LoadOrStore(asker, nil); busy {
		return out
	}
	defer m.connecting.Delete(asker)
	e := m.Engine
	to, err := e.Shared.VerifiedAddress(ctx, asker)
	if err != nil || !to.IsGlobalUnicast() {
		return out
	}
	source := e.Source(ctx, to)
	if !source.IsValid() || source == to { // there is no route to the requesting host, or its address now belongs to this host
		return out
	}
	if reach := e.Self().Reach; reach != nil && (reach.NAT || reach.Translated) {
		source = netip.Addr{}
	}
	return Measurement{Connections: try(e, source, to)}
}

// connectToServices answers HostQuestion.Connect. It tries only the published ports of services.
func (m *meter) connectToServices(ctx context.Context, asker string, ports []uint16) Measurement {
	return m.connectBack(ctx, asker, func(e *engine.Engine, source, to netip.Addr) []Connections {
		wanted := slices.DeleteFunc(e.ServicePorts(netstate.TCP), func(port uint16) bool { return !slices.Contains(ports, port) })
		return ConnectToServices(ctx, e, source, to, wanted[:min(len(wanted), MaxConnections)])
	})
}

// connectToPort answers HostQuestion.Port by connecting to that port at the asking host's address. It refuses workers, which could use it
// to port-scan their NAT router. An administrator host gains nothing, since it could publish a service on that port anyway.
func (m *meter) connectToPort(ctx context.Context, asker string, port uint16) Measurement {
	return m.connectBack(ctx, asker, func(e *engine.Engine, _, to netip.Addr) []Connections {
		if e.Shared.Restricted(asker) {
			return nil
		}
		ctx, cancel := context.WithTimeout(ctx, ConnectTime)
		defer cancel()
		c := Connections{Port: port, Tried: 1}
		c.count(e.Connect(ctx, netip.AddrPortFrom(to, port)))
		return []Connections{c}
	})
}

// Attempt is the result of test connections to one of this host's published ports.
type Attempt struct {
	Connections
	To      netip.Addr
	Service string
	// Client is the host that opened the connections, or nil if this host did.
	Client *agent.Peer
}

// AskClients asks up to "most" other hosts to open test connections to the question's ports of this host.
func (h *ClusterState) AskClients(ctx context.Context, e *engine.Engine, outside netip.Addr, q HostQuestion, most int) (out []Attempt) {
	ports := q.Connect
	if q.Port != 0 {
		ports = []uint16{q.Port}
	}
	// Skip hosts that are down, and hosts that are reached through a relay, whose path differs from a real client's.
	clients := slices.DeleteFunc(slices.Clone(h.Peers), func(p agent.Peer) bool {
		path, steered := h.Paths.Paths[p.ID]
		return p.Down() || (steered && !path.Endpoint.IsValid())
	})
	if len(ports) == 0 || len(clients) == 0 || !h.Quorum() {
		return nil
	}
	rand.Shuffle(len(clients), func(i, j int) { clients[i], clients[j] = clients[j], clients[i] })
	clients = clients[:min(len(clients), most)]
	var ids []string
	for _, p := range clients {
		ids = append(ids, p.ID)
	}
	ctx, cancel := context.WithTimeout(ctx, ConnectTime+AnswerTime) // a dropped connection takes all of ConnectTime
	defer cancel()
	// Ignore the error: if no other host answers, this host opens the test connections itself.
	answers, _ := e.Shared.Requests.Ask(ctx, ids, q, ids)
	slices.SortFunc(clients, func(a, b agent.Peer) int { return cmp.Compare(a.Name, b.Name) })
	for _, p := range clients {
		var m Measurement
		if json.Unmarshal(answers[p.ID], &m) != nil {
			continue
		}
		for _, c := range m.Connections[:min(len(m.Connections), len(ports))] {
			if slices.Contains(ports, c.Port) && c.plausible() {
				out = append(out, Attempt{Connections: c, To: outside, Client: &p})
			}
		}
	}
	return out
}

func (c Connections) plausible() bool {
	return min(c.Refused, c.Lost) >= 0 && max(c.Tried, c.Refused, c.Lost) <= maxPerPort && c.Refused+c.Lost <= c.Tried
}
