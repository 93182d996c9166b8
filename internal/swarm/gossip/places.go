package gossip

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

// RemoteEndpoints implements cluster.Table. It returns the endpoints that other nodes have on a network, by ID. The result also
// has an entry for each of the cluster manager's services. No host announces these services, so RemoteEndpoints derives them
// from the endpoint records of their tasks.
func (n *Node) RemoteEndpoints(networkID string) map[string]*cluster.RemoteEndpoint {
	n.mu.Lock()
	a, own := n.agent, n.own[networkID]
	n.mu.Unlock()
	if a == nil || own == nil { // remote endpoints are unknown until the node attaches to the network
		return nil
	}
	out, others := make(map[string]*cluster.RemoteEndpoint), a.Endpoints(networkID)
	for id, e := range others {
		if e.IP.IsValid() {
			out[id] = e.place(networkID)
		}
	}
	for id, p := range a.Leads(networkID) {
		if out[id] == nil { // a peer record without an endpoint record, such as a Docker Engine's load balancer
			out[id] = &cluster.RemoteEndpoint{NetworkID: networkID, Addresses: []netip.Addr{p.IP.Addr().Unmap()}}
		}
		out[id].MAC, out[id].Host = p.MAC, p.Host
		out[id].Node = p.Host.String() // identify the node by its address, because gossip node names change with each start
	}
	for _, tasks := range []map[string]Endpoint{others, own} {
		for _, id := range slices.Sorted(maps.Keys(tasks)) { // sorted, so that the result is deterministic
			tasks[id].addService(networkID, out)
		}
	}
	return out
}

func (e Endpoint) place(networkID string) *cluster.RemoteEndpoint {
	p := &cluster.RemoteEndpoint{NetworkID: networkID, Name: e.Name, Names: e.names(), Addresses: []netip.Addr{e.IP}, Task: e.task()}
	if e.Disabled && p.Task != nil {
		p.Withheld = map[string]string{e.ServiceName: "disabled"}
	}
	return p
}

// task returns the endpoint's service membership, or nil if it is not a task of a service.
func (e Endpoint) task() *cnm.Task {
	if e.ServiceName == "" || e.ServiceID == "" {
		return nil
	}
	return &cnm.Task{Service: e.ServiceName, ServiceID: e.ServiceID, VirtualIP: e.VirtualIP, Aliases: e.Aliases, Ports: e.Ports}
}

// names returns the endpoint's DNS names, starting with its own name. If the endpoint is enabled, the list includes the
// name and aliases of its service.
func (e Endpoint) names() (names []string) {
	all := append([]string{e.Name}, e.TaskAliases...)
	if !e.Disabled {
		all = append(append(all, e.ServiceName), e.Aliases...)
	}
	for _, name := range all {
		if name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// addService adds the endpoint's service to the given map, if the endpoint is a task of a service. If the service has
// no virtual IP, its name resolves to the addresses of its tasks.
func (e Endpoint) addService(networkID string, to map[string]*cluster.RemoteEndpoint) {
	task := e.task()
	if task == nil || e.Unmanaged {
		return
	}
	id := "service-" + e.ServiceID
	service := to[id]
	if service == nil {
		service = &cluster.RemoteEndpoint{NetworkID: networkID, Name: e.ServiceName, Names: []string{e.ServiceName}, Service: true, Task: task}
		if service.RoundRobin = !e.VirtualIP.IsValid(); !service.RoundRobin {
			service.Addresses = []netip.Addr{e.VirtualIP}
		}
		to[id] = service
	}
	for _, alias := range e.Aliases {
		if !slices.Contains(service.Names, alias) {
			service.Names = append(service.Names, alias)
		}
	}
}

// publish joins the gossip group of each network on this host, and announces the local endpoints to the other nodes. It
// leaves the networks that are gone.
func (n *Node) publish(ctx context.Context, running *Agent) error {
	own := n.local.Endpoints()
	var errs []error
	for id, places := range own {
		if !n.attached[id] {
			if err := running.Attach(ctx, id); err != nil {
				errs = append(errs, err)
				continue
			}
			n.attached[id] = true
		}
		endpoints, leads := records(places)
		n.holdBack(id, endpoints)
		errs = append(errs, running.Lead(id, leads), running.Announce(id, endpoints))
		n.mu.Lock()
		same := reflect.DeepEqual(n.own[id], endpoints)
		n.own[id] = endpoints
		n.mu.Unlock()
		if !same {
			n.local.EndpointsChanged(id) // the services may have changed: this host may have added a service's first task or removed its last
		}
	}
	for id := range n.attached {
		if own[id] == nil {
			errs = append(errs, running.Detach(id))
			delete(n.attached, id)
			n.mu.Lock()
			delete(n.own, id)
			n.mu.Unlock()
		}
	}
	return errors.Join(errs...)
}

// withdrawTime is the pause between announcing the deletion of a changed task's record and announcing the new record.
// The pause covers several gossip rounds.
const withdrawTime = time.Second

// holdBack deletes from the given map the service tasks that must not be announced yet, because Docker Engine would
// misread them. There are two cases. A new task is held back until it is enabled, because Docker Engine sends
// connections to every new task, even a disabled one. A changed task is held back for withdrawTime, so that it is
// announced as deleted and then as new, because Docker Engine ignores all updates except disabling.
func (n *Node) holdBack(networkID string, endpoints map[string]Endpoint) {
	n.mu.Lock()
	announced := n.own[networkID]
	n.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(n.withdrawn, func(_ string, until time.Time) bool { return !now.Before(until) })
	maps.DeleteFunc(endpoints, func(id string, is Endpoint) bool {
		was, known := announced[id]
		if !known {
			return is.Disabled || !n.withdrawn[id].IsZero()
		}
		if was.ServiceID == is.ServiceID && was.VirtualIP == is.VirtualIP && (is.Disabled || !was.Disabled) {
			return false
		}
		n.withdrawn[id] = now.Add(withdrawTime)
		time.AfterFunc(withdrawTime, n.SyncAll)
		return true
	})
}

// records converts this host's endpoints on a network to the endpoint and peer records to announce.
func records(places map[string]*cluster.RemoteEndpoint) (endpoints map[string]Endpoint, leads map[string]Peer) {
	endpoints, leads = make(map[string]Endpoint), make(map[string]Peer)
	for id, p := range places {
		if len(p.Addresses) == 0 || p.Service {
			continue
		}
		e := Endpoint{IP: p.Addresses[0]}
		names := p.Names
		if t := p.Task; t != nil {
			e.ServiceName, e.ServiceID, e.VirtualIP, e.Aliases = t.Service, t.ServiceID, t.VirtualIP, t.Aliases
			e.Ports, e.Unmanaged = t.Ports, p.MemberOf != ""
			_, e.Disabled = p.Withheld[t.Service]
			names = slices.DeleteFunc(slices.Clone(names), t.Serves)
		}
		if len(names) > 0 { // Docker Engines ignore the aliases if Name is empty
			e.Name, e.TaskAliases = names[0], names[1:]
		}
		endpoints[id] = e
		if p.Host.IsValid() && !p.MAC.IsZero() {
			leads[id] = Peer{IP: netip.PrefixFrom(e.IP, p.Bits), MAC: p.MAC, Host: p.Host}
		}
	}
	return endpoints, leads
}
