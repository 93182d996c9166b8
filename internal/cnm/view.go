package cnm

import (
	"cmp"
	"maps"
	"slices"
	"sync"
)

// Records holds all of a host's records in memory. Records are immutable: a change replaces them.
type Records struct {
	mu        sync.RWMutex // guards the maps; never held across I/O
	networks  map[string]*Network
	endpoints map[string]*Endpoint
	sandboxes map[string]*Sandbox
	// of holds each network's endpoints by network ID, sorted by name. These lists, like byContainer, are kept sorted
	// because most operations read a whole list but change only one entry.
	of map[string][]*Endpoint
	// in holds each sandbox's endpoints, by sandbox ID and then endpoint ID.
	in map[string]map[string]*Endpoint
	// byContainer holds all sandboxes, sorted by container ID.
	byContainer []*Sandbox
	// namingContainers holds the sandboxes whose allow-lists name containers, by ID.
	namingContainers map[string]*Sandbox

	self       *Self
	cluster    *Cluster
	elsewhere  map[string]*RemoteEndpoints
	forwarding map[string]*Forwarding
	meshes     map[string]*RoutingMesh
	sources    map[string]*PolicySources
	// directories is keyed by network ID.
	directories map[string]*directoryCache
	serviceIndex
}

// NewRecords returns an empty set.
func NewRecords() *Records {
	return &Records{
		networks: make(map[string]*Network), endpoints: make(map[string]*Endpoint), sandboxes: make(map[string]*Sandbox),
		of: make(map[string][]*Endpoint), in: make(map[string]map[string]*Endpoint),
		self: &Self{}, elsewhere: make(map[string]*RemoteEndpoints), forwarding: make(map[string]*Forwarding),
		meshes: make(map[string]*RoutingMesh), serviceIndex: newServiceIndex(),
		sources: make(map[string]*PolicySources), directories: make(map[string]*directoryCache),
		namingContainers: make(map[string]*Sandbox),
	}
}

// Put updates the in-memory records and their indexes with the creations, edits and deletions in c.
func (r *Records) Put(c *Change) {
	r.mu.Lock()
	defer r.mu.Unlock()
	changes := backendChanges{make(map[nameKey]bool), make(map[string]bool)}
	r.putLearned(c, changes)
	r.self = cmp.Or(c.Self.Is, r.self)
	for _, p := range c.Networks {
		put(r.networks, p, func(n *Network) string { return n.ID })
	}
	for _, p := range c.Sandboxes {
		r.byContainer = replace(r.byContainer, r.sandboxes[p.one().ID], p.Is, compareSandboxes)
		put(r.sandboxes, p, func(s *Sandbox) string { return s.ID })
		indexAllowList(r.namingContainers, p)
	}
	for _, p := range c.Endpoints {
		was := r.endpoints[p.one().ID]
		if was != p.Is {
			r.indexEndpoint(was, p.Is, changes)
		}
		if was != nil {
			if r.of[was.NetworkID] = replace(r.of[was.NetworkID], was, nil, compareEndpoints); len(r.of[was.NetworkID]) == 0 {
				delete(r.of, was.NetworkID)
			}
		}
		if p.Was != nil {
			forget(r.in, p.Was.SandboxID, p.Was.ID)
		}
		if p.Is != nil {
			r.of[p.Is.NetworkID] = replace(r.of[p.Is.NetworkID], nil, p.Is, compareEndpoints)
			if p.Is.SandboxID != "" {
				remember(r.in, p.Is.SandboxID, p.Is)
			}
		}
		put(r.endpoints, p, func(e *Endpoint) string { return e.ID })
	}
	r.putHealth(c, changes)
	r.markStale(c)
}

func put[R any](into map[string]*R, p Pair[R], id func(*R) string) {
	if p.Is == nil {
		delete(into, id(p.Was))
		return
	}
	into[id(p.Is)] = p.Is
}

// replace removes the old record (was) from a sorted list and inserts the new one (is). Either may be nil.
func replace[R any](sorted []*R, was, is *R, compare func(a, b *R) int) []*R {
	if was != nil {
		if i := slices.Index(sorted, was); i >= 0 {
			sorted = slices.Delete(sorted, i, i+1)
		}
	}
	if is == nil {
		return sorted
	}
	i, _ := slices.BinarySearchFunc(sorted, is, compare)
	return slices.Insert(sorted, i, is)
}

func compareEndpoints(a, b *Endpoint) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
}

func compareSandboxes(a, b *Sandbox) int {
	return cmp.Or(cmp.Compare(a.ContainerID, b.ContainerID), cmp.Compare(a.ID, b.ID))
}

func forget[K comparable, V any](index map[K]map[string]V, key K, id string) {
	delete(index[key], id)
	if len(index[key]) == 0 {
		delete(index, key)
	}
}

func remember[K comparable](index map[K]map[string]*Endpoint, key K, ep *Endpoint) {
	if index[key] == nil {
		index[key] = make(map[string]*Endpoint)
	}
	index[key][ep.ID] = ep
}

// View returns a view that always shows the current records.
func (r *Records) View() *View { return &View{records: r} }

// View is a read-only view of the records, optionally with uncommitted changes applied on top.
type View struct {
	records *Records
	changes []*Change // later changes override earlier ones
	self    *Self     // set by PinSelf, otherwise nil
}

// With returns a view with the uncommitted change c applied on top.
func (v *View) With(c *Change) *View {
	return &View{v.records, append(slices.Clone(v.changes), c), v.self}
}

// pendingRecord returns the latest version of a record in the uncommitted changes, and whether any of them touches it. A
// deleted record is nil.
func pendingRecord[R any](changes []*Change, pairs func(*Change) []Pair[R], is func(*R) bool) (*R, bool) {
	for _, c := range slices.Backward(changes) {
		for _, p := range slices.Backward(pairs(c)) {
			if is(p.one()) {
				return p.Is, true
			}
		}
	}
	return nil, false
}

// Network returns the record with the id, or nil.
func (v *View) Network(id string) *Network {
	if n, ok := pendingRecord(v.changes, func(c *Change) []Pair[Network] { return c.Networks }, func(n *Network) bool { return n.ID == id }); ok {
		return n
	}
	v.records.mu.RLock()
	defer v.records.mu.RUnlock()
	return v.records.networks[id]
}

// Endpoint returns the record with the id, or nil.
func (v *View) Endpoint(id string) *Endpoint {
	if e, ok := pendingRecord(v.changes, func(c *Change) []Pair[Endpoint] { return c.Endpoints }, func(e *Endpoint) bool { return e.ID == id }); ok {
		return e
	}
	v.records.mu.RLock()
	defer v.records.mu.RUnlock()
	return v.records.endpoints[id]
}

// Sandbox returns the record with the id, or nil.
func (v *View) Sandbox(id string) *Sandbox {
	if s, ok := pendingRecord(v.changes, func(c *Change) []Pair[Sandbox] { return c.Sandboxes }, func(s *Sandbox) bool { return s.ID == id }); ok {
		return s
	}
	v.records.mu.RLock()
	defer v.records.mu.RUnlock()
	return v.records.sandboxes[id]
}

// Networks returns all networks, sorted by name.
func (v *View) Networks() []*Network {
	v.records.mu.RLock()
	all := maps.Clone(v.records.networks)
	v.records.mu.RUnlock()
	for _, c := range v.changes {
		for _, p := range c.Networks {
			put(all, p, func(n *Network) string { return n.ID })
		}
	}
	return slices.SortedFunc(maps.Values(all), func(a, b *Network) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
}

// Sandboxes returns all sandboxes, sorted by container.
func (v *View) Sandboxes() []*Sandbox {
	v.records.mu.RLock()
	out := append([]*Sandbox(nil), v.records.byContainer...)
	v.records.mu.RUnlock()
	for _, c := range v.changes {
		for _, p := range c.Sandboxes {
			id := p.one().ID
			out = replace(slices.DeleteFunc(out, func(s *Sandbox) bool { return s.ID == id }), nil, p.Is, compareSandboxes)
		}
	}
	return out
}

// SandboxOf returns the sandbox of the container with the given ID, or nil.
func (v *View) SandboxOf(containerID string) *Sandbox {
	isWanted := func(s *Sandbox) bool { return s.ContainerID == containerID }
	if s, ok := pendingRecord(v.changes, func(c *Change) []Pair[Sandbox] { return c.Sandboxes }, isWanted); ok {
		return s
	}

	v.records.mu.RLock()
	defer v.records.mu.RUnlock()
	sorted := v.records.byContainer
	if i, found := slices.BinarySearchFunc(sorted, containerID, func(s *Sandbox, id string) int { return cmp.Compare(s.ContainerID, id) }); found {
		return sorted[i]
	}
	return nil
}

// NetworkByName returns the network with the given name, or nil.
func (v *View) NetworkByName(name string) *Network {
	if n, ok := pendingRecord(v.changes, func(c *Change) []Pair[Network] { return c.Networks }, func(n *Network) bool { return n.Name == name }); ok {
		return n
	}
	v.records.mu.RLock()
	defer v.records.mu.RUnlock()
	for _, n := range v.records.networks {
		if n.Name == name {
			return n
		}
	}
	return nil
}

// EndpointsOf returns the endpoints of a network, sorted by name.
func (v *View) EndpointsOf(networkID string) []*Endpoint {
	out := v.endpoints(func(r *Records) []*Endpoint { return slices.Clone(r.of[networkID]) }, func(ep *Endpoint) bool { return ep.NetworkID == networkID })
	if len(v.changes) > 0 {
		slices.SortFunc(out, compareEndpoints)
	}
	return out
}

// Members returns the endpoints in a sandbox, in the order in which they joined.
func (v *View) Members(sandboxID string) []*Endpoint {
	if sandboxID == "" {
		return nil
	}
	out := v.endpoints(func(r *Records) []*Endpoint { return slices.Collect(maps.Values(r.in[sandboxID])) }, func(ep *Endpoint) bool { return ep.SandboxID == sandboxID })
	slices.SortFunc(out, func(a, b *Endpoint) int { return cmp.Or(cmp.Compare(a.Order, b.Order), cmp.Compare(a.ID, b.ID)) })
	return out
}

// Endpoints returns all endpoints, in no particular order.
func (v *View) Endpoints() []*Endpoint {
	return v.endpoints(func(r *Records) []*Endpoint { return slices.Collect(maps.Values(r.endpoints)) }, func(*Endpoint) bool { return true })
}

// endpoints returns a list of endpoints with the view's uncommitted changes applied. The index function must return a
// copy of the committed list, and is called under the read lock. The belongs function reports whether a new or changed
// endpoint is to be in the list.
func (v *View) endpoints(index func(*Records) []*Endpoint, belongs func(*Endpoint) bool) []*Endpoint {
	v.records.mu.RLock()
	out := index(v.records)
	v.records.mu.RUnlock()
	for _, c := range v.changes {
		for _, p := range c.Endpoints {
			id := p.one().ID
			out = slices.DeleteFunc(out, func(ep *Endpoint) bool { return ep.ID == id })
			if p.Is != nil && belongs(p.Is) {
				out = append(out, p.Is)
			}
		}
	}
	return out
}
