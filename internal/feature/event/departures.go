package event

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// maxDepartures is the number of departures that we remember. They take about 200 KB.
const maxDepartures = 512

// departures remembers the containers that have most recently left a network, so that "dnet why" can explain why a name no
// longer resolves.
type departures struct {
	mu   sync.Mutex // guards list
	list []cnm.Departure
}

// Departures returns the containers of all hosts that have left a network since the engine was opened, the latest first.
func (f *Feature) Departures() []cnm.Departure {
	f.departed.mu.Lock()
	defer f.departed.mu.Unlock()
	out := slices.Clone(f.departed.list)
	slices.Reverse(out)
	return out
}

// add records a departure. It replaces an earlier one with the same container and addresses, so that a container in a crash
// loop does not push out all other departures.
func (d *departures) add(one cnm.Departure) {
	one.Time = time.Now()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.list = slices.DeleteFunc(d.list, func(old cnm.Departure) bool {
		return old.Name == one.Name && old.NetworkID == one.NetworkID && old.Host == one.Host && slices.Equal(old.Addresses, one.Addresses)
	})
	if len(d.list) == maxDepartures {
		d.list = slices.Delete(d.list, 0, 1)
	}
	d.list = append(d.list, one)
}

func (d *departures) follow(v *cnm.View, c *cnm.Change) {
	for _, p := range c.Endpoints {
		if cnm.Leaves(p) {
			d.add(localDeparture(p.Was, formerSandbox(v, c, p.Was.SandboxID)))
		}
	}
	for _, p := range c.Elsewhere {
		if p.Was == nil || p.Is == nil { // this host has begun or ceased to follow the network
			continue
		}
		for id, r := range cnm.ChangedRemotes(p) {
			if connected(r.Was) && !connected(r.Is) {
				d.add(remoteDeparture(id, r.Was))
			}
		}
	}
}

func connected(r *cnm.RemoteEndpoint) bool { return r != nil && !r.Service && len(r.Names) > 0 }

// formerSandbox returns a sandbox as it was before a change, which may have deleted it.
func formerSandbox(v *cnm.View, c *cnm.Change, id string) *cnm.Sandbox {
	for _, p := range c.Sandboxes {
		if p.Was != nil && p.Was.ID == id {
			return p.Was
		}
	}
	return cmp.Or(v.Sandbox(id), &cnm.Sandbox{})
}

func localDeparture(ep *cnm.Endpoint, sb *cnm.Sandbox) cnm.Departure {
	runtimeName := cmp.Or(cnm.RuntimeName(sb, []*cnm.Endpoint{ep}), ep.Labels[cnm.LabelExpectedName])
	name := cmp.Or(runtimeName, sb.ContainerID)
	return cnm.Departure{
		EndpointID: ep.ID, NetworkID: ep.NetworkID, ContainerID: sb.ContainerID, Name: name,
		Names: append([]string{name, ep.Name}, ep.MemberOf()...), Addresses: cnm.Addresses(ep),
		RuntimeKey: cmp.Or(sb.Runtime.ID, runtimeName), Docker: sb.Namespace.Kind == cnm.Handover,
	}
}

func remoteDeparture(id string, r *cnm.RemoteEndpoint) cnm.Departure {
	name := cmp.Or(cnm.RemoteName(r), r.Labels[cnm.LabelExpectedName], r.Names[0])
	return cnm.Departure{
		EndpointID: id, NetworkID: r.NetworkID, Host: r.Node, ContainerID: r.Container, Name: name,
		Names: slices.AppendSeq(append([]string{name}, r.Names...), maps.Keys(r.Withheld)), Addresses: r.Addresses,
	}
}
