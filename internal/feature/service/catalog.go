package service

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/naming"
)

// catalog is what a network with services has, on all hosts, as it was when it was last looked at. A change of one endpoint costs no
// more where there are thousands of services.
type catalog struct {
	// named is what has names, by the ids of endpoints. Called are the ids of endpoints in sandboxes by each of the names, withheld ones
	// too, and services are those of services.
	named            map[string]naming.Named
	called, services index
	// within has the ids of sandboxes that this host's endpoints are in, by the ids of endpoints, and sandboxes counts these.
	within    map[string]string
	sandboxes map[string]int
	// holders counts those who have an address, and may keep the connections to it.
	holders map[netip.Addr]int
	// groups have the backends behind each VIP; nil for those without any.
	groups [groupCount]*group
	// down counts the endpoints whose hosts are down. Whether they stay backends depends on all others.
	down int
}

// index has ids of endpoints by their names.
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
		named: make(map[string]naming.Named), called: make(index), services: make(index), within: make(map[string]string),
		sandboxes: make(map[string]int), holders: make(map[netip.Addr]int),
	}
}

// update is a look at some endpoints of a catalog.
type update struct {
	*catalog
	// names are those of endpoints that have changed, and addresses those of services that have gone or changed.
	names     map[string]bool
	addresses map[netip.Addr]bool
	// left are addresses that an endpoint has no longer, and bypassed those of backends whose hosts have gone down.
	left, bypassed []netip.Addr
}

func (c *catalog) update() *update {
	return &update{catalog: c, names: make(map[string]bool), addresses: make(map[netip.Addr]bool)}
}

// place notes in which sandbox an endpoint is; empty for none.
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

// allNames are those that a thing has, withheld ones too.
func allNames(one naming.Named) []string {
	return slices.AppendSeq(slices.Clone(one.Names), maps.Keys(one.Withheld))
}

// put takes note of what an endpoint is called now; the zero Named stands for one that has gone.
func (u *update) put(id string, is naming.Named) {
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
	for _, name := range allNames(was) {
		u.names[name] = true
		u.of(was).remove(name, id)
	}
	for _, address := range was.Addresses {
		if was.Service {
			u.addresses[address] = true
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
		if !is.Service && !is.Ended {
			u.holders[address]++
		}
	}
}

// of returns the index that a thing is in.
func (c *catalog) of(one naming.Named) index {
	if one.Service {
		return c.services
	}
	return c.called
}

// finish computes where the services lead that the update is about. It returns the addresses that nobody has any more to whom
// connections may go on, and whether a VIP leads elsewhere than before.
func (u *update) finish() (gone []netip.Addr, changed bool) {
	drafts := make(map[int]bool)
	set := func(vip netip.Addr, is behind) {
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
				set(address, u.lead(service, address))
			}
		}
	}
	for address := range u.addresses {
		set(address, behind{})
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

// lead returns who is behind an address of a service.
func (c *catalog) lead(service naming.Named, address netip.Addr) behind {
	out := behind{affinity: service.Affinity}
	for _, member := range c.members(service) {
		if _, withheld := service.ServedBy(member); withheld != "" {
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

// pending says what of a network is to be looked at.
type pending struct {
	all       bool
	endpoints map[string]bool // ids
}

// with calls do with the catalog of a network as it is now; nil if the network has no services. Containers that are to know of what has
// changed are told later.
func (f *Feature) with(networkID string, do func(*catalog)) {
	f.looking.Lock()
	defer f.looking.Unlock()
	f.mu.Lock()
	due := f.due[networkID]
	delete(f.due, networkID)
	f.mu.Unlock()
	if due != nil {
		f.look(networkID, due)
	}
	do(f.catalogs[networkID])
}

// look brings a network's catalog up to date.
func (f *Feature) look(networkID string, due *pending) {
	v, c := f.Core.View(), f.catalogs[networkID]
	var all []naming.Named
	if c == nil {
		f.hasServices(networkID, true) // what changes from now on is noted
		if !anyService(v, networkID) {
			f.hasServices(networkID, false)
			return
		}
	}
	if due.all || c == nil || c.down > 0 {
		all = append([]naming.Named{}, f.Known(v, networkID)...) // not nil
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
				u.put(id, naming.Named{})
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
	f.noteServices(u, v, networkID)
	if gone, changed := u.finish(); changed || len(gone) > 0 {
		f.wake(slices.Collect(maps.Keys(c.sandboxes)), gone, u.bypassed)
	}
	if len(c.services) == 0 {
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

// again looks at one of this host's endpoints.
func (f *Feature) again(u *update, v *cnm.View, id string) {
	var now naming.Named
	ep := v.Endpoint(id)
	if ep == nil {
		u.place(id, "")
	} else {
		u.place(id, ep.SandboxID)
		if one, is := f.Named(v, ep); is {
			now = one
		}
	}
	u.put(id, now)
}

// noteServices learns which names are those of services, and what members must pass. Those that are there already stay ready until
// they fail.
func (f *Feature) noteServices(u *update, v *cnm.View, networkID string) {
	var fresh []string
	f.mu.Lock()
	for name := range u.names {
		is, check := false, ""
		for id := range u.services[name] {
			one := u.named[id]
			if is = true; one.Host == "" || !strings.HasPrefix(one.HealthCheck, cnm.CheckByProgram) { // no other host says what runs here
				check = max(check, one.HealthCheck) // an implied service that is named like an alias must not turn the check off
			}
		}
		k := key{networkID, name}
		was, known := f.served[k]
		if is {
			f.served[k] = check
		} else {
			delete(f.served, k)
		}
		if is != known || check != was {
			fresh = append(fresh, name)
		}
	}
	f.mu.Unlock()
	renamed := false
	for _, name := range fresh {
		for _, id := range slices.Collect(maps.Keys(u.called[name])) {
			if ep := v.Endpoint(id); ep != nil {
				f.awaitReady(ep, true)
				f.again(u, v, id)
				renamed = true
			}
		}
	}
	if renamed { // names are withheld only where they are those of services
		f.learnHealth(networkID)
	}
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
