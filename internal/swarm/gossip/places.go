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

// Places implements cluster.Table. Services of the cluster's manager are among them: no host has them, but each task says
// which one it is of.
func (n *Node) Places(networkID string) map[string]*cluster.Place {
	n.mu.Lock()
	a, own := n.agent, n.own[networkID]
	n.mu.Unlock()
	if a == nil || own == nil { // the node learns of others when it attaches to the network
		return nil
	}
	out, others := make(map[string]*cluster.Place), a.Endpoints(networkID)
	for id, e := range others {
		if e.IP.IsValid() {
			out[id] = e.place(networkID)
		}
	}
	for id, p := range a.Leads(networkID) {
		if out[id] == nil { // it has no names, as what balances load for a Docker Engine
			out[id] = &cluster.Place{NetworkID: networkID, Addresses: []netip.Addr{p.IP.Addr().Unmap()}}
		}
		out[id].MAC, out[id].Host = p.MAC, p.Host
		out[id].Node = p.Host.String() // names of nodes change with each start
	}
	for _, tasks := range []map[string]Endpoint{others, own} {
		for _, id := range slices.Sorted(maps.Keys(tasks)) { // so that the same tasks give the same service
			tasks[id].addService(networkID, out)
		}
	}
	return out
}

func (e Endpoint) place(networkID string) *cluster.Place {
	p := &cluster.Place{NetworkID: networkID, Name: e.Name, Names: e.names(), Addresses: []netip.Addr{e.IP}, Task: e.task()}
	if e.Disabled && p.Task != nil {
		p.Withheld = map[string]string{e.ServiceName: "disabled"}
	}
	return p
}

// task returns nil for an endpoint that is no task of a service.
func (e Endpoint) task() *cnm.Task {
	if e.ServiceName == "" || e.ServiceID == "" {
		return nil
	}
	return &cnm.Task{Service: e.ServiceName, ServiceID: e.ServiceID, VirtualIP: e.VirtualIP, Aliases: e.Aliases, Ports: e.Ports}
}

// names returns what the endpoint is called, the name of its own first. A service is found by the names of its tasks.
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

// addService adds the service that the endpoint is a task of, if there is one. The name of one without a virtual address
// answers with the addresses of its tasks.
func (e Endpoint) addService(networkID string, to map[string]*cluster.Place) {
	task := e.task()
	if task == nil || e.Unmanaged {
		return
	}
	id := "service-" + e.ServiceID
	service := to[id]
	if service == nil {
		service = &cluster.Place{NetworkID: networkID, Name: e.ServiceName, Names: []string{e.ServiceName}, Service: true, Task: task}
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

// publish attaches this node to its networks, and announces the endpoints on them.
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
			n.local.EndpointsChanged(id) // this host may have the first task of a service, or the last one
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

// withdrawTime is how long a task's record stays deleted before another takes its place: several rounds of gossip.
const withdrawTime = time.Second

// holdBack takes the tasks from a network's endpoints that Docker Engines would misread now. An engine sends connections to
// each new task, disabled or not, and follows no update but the one that disables it.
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
		time.AfterFunc(withdrawTime, n.Look)
		return true
	})
}

// records returns what others learn of this host's endpoints in a network.
func records(places map[string]*cluster.Place) (endpoints map[string]Endpoint, leads map[string]Peer) {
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
		if len(names) > 0 { // without a first name, Docker Engines pass the others over
			e.Name, e.TaskAliases = names[0], names[1:]
		}
		endpoints[id] = e
		if p.Host.IsValid() && !p.MAC.IsZero() {
			leads[id] = Peer{IP: netip.PrefixFrom(e.IP, p.Bits), MAC: p.MAC, Host: p.Host}
		}
	}
	return endpoints, leads
}
