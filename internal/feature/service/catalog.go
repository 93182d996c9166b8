package service

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/sys"
)

// catalog indexes the containers and services of one network, and the backends of each VIP. It holds the same data as
// cnm.View.Names but is updated incrementally, so the cost of changing one endpoint does not grow with the number of
// services.
type catalog struct {
	// named holds all containers and services by endpoint ID.
	named map[string]cnm.Named
	// called maps each name to the containers that have the name, or that are backends of a service with the name.
	// Backends that currently get no new connections are included. services maps each name to the services that have
	// it.
	called, services index
	// within maps the IDs of this host's endpoints to their sandbox IDs.
	within map[string]string
	// sandboxes counts the network's endpoints in each sandbox, by sandbox ID.
	sandboxes map[string]int
	// holders counts the endpoints that have each IP address. Clients' conntrack entries for an address are kept as long
	// as any endpoint has it.
	holders map[netip.Addr]int
	// vips counts the services that have each VIP.
	vips map[netip.Addr]int
	// former is the set of IDs of the containers that are no longer backends, because their service was deleted or
	// dropped the alias that selected them. Such a container may still serve connections to the service's VIP. Those
	// connections must be reset when the container leaves.
	former map[string]bool
	// groups holds the backends of each VIP. The VIPs are divided into groups so that a change copies only one group. An
	// empty group is nil.
	groups [groupCount]*group
	// down counts the endpoints on unreachable hosts. While the count is nonzero, every update recomputes the whole
	// catalog, because a change to any other endpoint can decide whether an unreachable endpoint remains a backend.
	down int
}

// index maps a name to a set of endpoint IDs.
type index map[string]map[string]bool

func (x index) add(name, id string) {
	if x[name] == nil {
		x[name] = make(map[string]bool)
	}
	x[name][id] = true
}

func (x index) remove(name, id string) {
	if delete(x[name], id); len(x[name]) == 0 {
		delete(x, name)
	}
}

func newCatalog() *catalog {
	return &catalog{
		named: make(map[string]cnm.Named), called: make(index), services: make(index), within: make(map[string]string),
		sandboxes: make(map[string]int), holders: make(map[netip.Addr]int), vips: make(map[netip.Addr]int),
		former: make(map[string]bool),
	}
}

// update collects one batch of changes to a catalog.
type update struct {
	*catalog
	// names is the set of names of the changed endpoints.
	names map[string]bool
	// addresses is the set of VIPs of the changed or deleted services.
	addresses map[netip.Addr]bool
	// left lists the previous IP addresses of the changed or deleted container endpoints. bypassed lists the IP
	// addresses of backends whose hosts have gone down.
	left, bypassed []netip.Addr
	// ended holds the previous state of the endpoints that can no longer serve their open connections.
	ended []cnm.Named
	// retired is the set of previous names of the changed or deleted services.
	retired map[string]bool
}

func (c *catalog) update() *update {
	return &update{catalog: c, names: make(map[string]bool), addresses: make(map[netip.Addr]bool), retired: make(map[string]bool)}
}

// place records which sandbox an endpoint is in, or "" for none.
func (c *catalog) place(id, sandboxID string) {
	was := c.within[id]
	if was == sandboxID {
		return
	}
	if c.sandboxes[was]--; c.sandboxes[was] <= 0 {
		delete(c.sandboxes, was)
	}
	if c.within[id] = sandboxID; sandboxID == "" {
		delete(c.within, id)
		return
	}
	c.sandboxes[sandboxID]++
}

// allNames returns an endpoint's DNS names. For a backend, the result includes the names of its services, even of those
// that currently send the backend no new connections.
func allNames(one cnm.Named) []string {
	return slices.AppendSeq(slices.Clone(one.Names), maps.Keys(one.Withheld))
}

// put sets the catalog's entry for the endpoint with the given ID. Passing the zero cnm.Named deletes the entry.
func (u *update) put(id string, is cnm.Named) {
	was, known := u.named[id]
	if known && was.Equal(is) || !known && is.ID == "" {
		return
	}
	if was.Down {
		u.down--
	}
	if is.Down {
		u.down++
	}
	if is.Bypassed {
		u.bypassed = append(u.bypassed, is.Addresses...)
	}
	u.noteEnd(was, is)
	for _, name := range allNames(was) {
		u.names[name] = true
		u.of(was).remove(name, id)
	}
	for _, address := range was.Addresses {
		if was.Service {
			u.addresses[address] = true
			if u.vips[address]--; u.vips[address] == 0 {
				delete(u.vips, address)
			}
		} else if !was.Ended {
			u.holders[address]--
			u.left = append(u.left, address)
		}
	}
	if is.ID == "" {
		delete(u.named, id)
		return
	}
	u.named[id] = is
	for _, name := range allNames(is) {
		u.names[name] = true
		u.of(is).add(name, id)
	}
	for _, address := range is.Addresses {
		if is.Service {
			u.vips[address]++
		} else if !is.Ended {
			u.holders[address]++
		}
	}
}

// noteEnd records what ends when an endpoint changes from the state "was" to the state "is". If the endpoint is a
// service, its old names are added to u.retired. If it is a container that can no longer serve its open connections,
// its old state is added to u.ended.
func (u *update) noteEnd(was, is cnm.Named) {
	switch {
	case was.Service:
		for _, name := range was.Names {
			u.retired[name] = true
		}
	case is.Lost && !was.Lost, is.Ended && !was.Ended, !slices.Equal(was.Addresses, is.Addresses):
		u.ended = append(u.ended, was)
	}
}

// endedBackends returns the addresses of the service backends that can no longer serve their open connections. It omits
// containers that were not backends, because searching a client's connections takes milliseconds.
func (u *update) endedBackends() (out []netip.Addr) {
	for _, one := range u.ended {
		if u.former[one.ID] || slices.ContainsFunc(allNames(one), func(name string) bool { return u.retired[name] || len(u.services[name]) > 0 }) {
			out = append(out, one.Addresses...)
		}
	}
	return out
}

// noteFormer adds the backends of retired service names to u.former, and drops the containers that have left. Call it
// after endedBackends.
func (u *update) noteFormer() {
	for name := range u.retired {
		if len(u.services[name]) == 0 {
			maps.Copy(u.former, u.called[name])
		}
	}
	maps.DeleteFunc(u.former, func(id string, _ bool) bool {
		one, known := u.named[id]
		return !known || one.Ended
	})
}

// serves reports whether the address belongs to a reachable backend that gets new connections.
func (c *catalog) serves(address netip.Addr) bool {
	if c.holders[address] == 0 {
		return false
	}
	for _, one := range c.named {
		if !one.Service && !one.Lost && slices.Contains(one.Addresses, address) {
			return slices.ContainsFunc(one.Names, func(name string) bool { return len(c.services[name]) > 0 })
		}
	}
	return false
}

// of returns the name index that an entry belongs in: c.services for a service, and c.called for a container.
func (c *catalog) of(one cnm.Named) index {
	if one.Service {
		return c.services
	}
	return c.called
}

// finish recomputes the backends of the affected VIPs, and reports whether any changed. It also returns the addresses
// whose conntrack entries clients must delete.
func (u *update) finish() (gone []netip.Addr, changed bool) {
	drafts := make(map[int]bool)
	set := func(vip netip.Addr, is backendSet) {
		i := groupOf(vip)
		if u.groups[i].has(vip, is) {
			return
		}
		if !drafts[i] {
			drafts[i], u.groups[i] = true, u.groups[i].clone()
		}
		u.groups[i].set(vip, is)
	}
	seen := make(map[string]bool)
	for name := range u.names {
		for id := range u.services[name] {
			if seen[id] {
				continue
			}
			seen[id] = true
			service := u.named[id]
			for _, address := range service.Addresses {
				delete(u.addresses, address)
				set(address, u.readyBackends(service, address))
			}
		}
	}
	for address := range u.addresses {
		set(address, u.remainingBackends(address))
	}
	for i := range drafts {
		if len(u.groups[i].behind) == 0 {
			u.groups[i] = nil
		}
	}
	for _, address := range u.left {
		if u.holders[address] <= 0 {
			delete(u.holders, address)
			gone = append(gone, address)
		}
	}
	return gone, len(drafts) > 0
}

// remainingBackends returns the backends that a VIP still has after a service has released the VIP. Normally there are
// none. The exception is when a restore of the cluster store has assigned the same VIP to a second service.
func (c *catalog) remainingBackends(vip netip.Addr) backendSet {
	for _, ids := range c.services {
		for id := range ids {
			if service := c.named[id]; slices.Contains(service.Addresses, vip) {
				return c.readyBackends(service, vip)
			}
		}
	}
	return backendSet{}
}

// readyBackends returns the addresses of the ready backends of a VIP.
func (c *catalog) readyBackends(service cnm.Named, address netip.Addr) backendSet {
	out := backendSet{affinity: service.Affinity}
	for _, member := range c.backends(service) {
		if member.Reason != "" {
			continue
		}
		for _, its := range member.Addresses {
			if its.Is4() == address.Is4() && !its.IsLinkLocalUnicast() {
				out.members = append(out.members, its)
				break
			}
		}
	}
	slices.SortFunc(out.members, netip.Addr.Compare)
	return out
}

// pending lists the endpoints of a network that have changed since its index of services and backends was last updated.
type pending struct {
	all       bool
	endpoints map[string]bool // IDs of the changed endpoints
}

// with updates a network's catalog of services and backends, and then passes the catalog to the "do" callback. The
// callback gets nil if the network has neither services nor former backends. If the update affects containers' VIP
// rules, those rules are rewritten in the background.
func (f *Feature) with(networkID string, do func(*catalog)) {
	f.catalogMu.Lock()
	defer f.catalogMu.Unlock()
	f.mu.Lock()
	due := f.due[networkID]
	delete(f.due, networkID)
	f.mu.Unlock()
	if due != nil {
		f.look(networkID, due)
		f.rewriteInherited(networkID)
	}
	do(f.catalogs[networkID])
}

// look applies the pending endpoint changes to a network's service index, and queues updates of the affected clients.
func (f *Feature) look(networkID string, due *pending) {
	v, c := f.Core.View(), f.catalogs[networkID]
	var all []cnm.Named
	if c == nil {
		f.hasServices(networkID, true) // set this before the check below, so that no concurrent endpoint change is ignored
		if !anyService(v, networkID) {
			f.hasServices(networkID, false)
			return
		}
	}
	if due.all || c == nil || c.down > 0 {
		all = append([]cnm.Named{}, v.Names(networkID)...) // non-nil even if empty
	}
	if c == nil {
		c = newCatalog()
		f.catalogs[networkID] = c
	}
	u := c.update()
	if all != nil {
		there := make(map[string]bool, len(all))
		for _, one := range all {
			there[one.ID] = true
			u.put(one.ID, one)
		}
		for id := range c.named {
			if !there[id] {
				u.put(id, cnm.Named{})
			}
		}
		clear(c.within)
		clear(c.sandboxes)
		for _, ep := range v.EndpointsOf(networkID) {
			c.place(ep.ID, ep.SandboxID)
		}
	} else {
		for id := range due.endpoints {
			f.again(u, v, id)
		}
	}
	gone, changed := u.finish()
	if departed := (sys.Departed{Released: gone, Unreachable: u.bypassed, Reset: u.endedBackends()}); changed || len(gone)+len(departed.Reset) > 0 {
		f.wake(slices.Collect(maps.Keys(c.sandboxes)), departed)
	}
	if u.noteFormer(); len(c.services)+len(c.former) == 0 {
		delete(f.catalogs, networkID)
		f.hasServices(networkID, false)
	}
}

func (f *Feature) hasServices(networkID string, has bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.networks[networkID] = has; !has {
		delete(f.networks, networkID)
	}
}

// again rereads the record of one of this host's endpoints, and adds the endpoint's current state to the given catalog
// update.
func (f *Feature) again(u *update, v *cnm.View, id string) {
	var now cnm.Named
	ep := v.Endpoint(id)
	if ep == nil {
		u.place(id, "")
	} else {
		u.place(id, ep.SandboxID)
		if one, is := cnm.NamesOf(v, ep); is {
			now = one
		}
	}
	u.put(id, now)
}

// anyService reports whether a network has a service, on any host.
func anyService(v *cnm.View, networkID string) bool {
	for _, p := range v.Remotes(networkID) {
		if p.Service {
			return true
		}
	}
	return slices.ContainsFunc(v.EndpointsOf(networkID), func(ep *cnm.Endpoint) bool { return ep.Balanced })
}
