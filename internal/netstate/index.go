package netstate

import (
	"maps"
	"net/netip"
	"slices"
)

// owned is a kernel object together with the Namespace and Owner of the Part that it came from.
type owned[T Object] struct {
	owner, namespace string
	object           T
}

func (o owned[T]) change(verb Verb) Change {
	return Change{Verb: verb, Owner: o.owner, Namespace: o.namespace, Object: o.object}
}

// table is a map that iterates in insertion order, so that the same input to Diff always gives the same changes.
type table[K comparable, T Object] struct {
	keys []K
	rows map[K]owned[T]
	// byNamespace groups the keys by namespace. [table.near] builds it on first use.
	byNamespace map[string][]K
}

func (t *table[K, T]) put(key K, row owned[T]) {
	if _, ok := t.rows[key]; !ok {
		if t.rows == nil {
			t.rows = make(map[K]owned[T])
		}
		t.keys = append(t.keys, key)
	}
	t.rows[key], t.byNamespace = row, nil
}

// near returns a superset of the keys of the objects in a namespace, in insertion order. If t has only a few objects,
// near returns the keys of all namespaces, which is cheaper than building an index.
func (t *table[K, T]) near(namespace string) []K {
	const small = 8
	if len(t.keys) <= small {
		return t.keys
	}
	if t.byNamespace == nil {
		t.byNamespace = make(map[string][]K)
		for _, key := range t.keys {
			at := t.rows[key].namespace
			t.byNamespace[at] = append(t.byNamespace[at], key)
		}
	}
	return t.byNamespace[namespace]
}

func (t *table[K, T]) get(key K) (owned[T], bool) {
	row, ok := t.rows[key]
	return row, ok
}

// linkKey identifies a link by namespace and name. It is an alias of Peer, so that a veth's peer can be used as a key.
type linkKey = Peer

type addrKey struct {
	link   linkKey
	prefix netip.Prefix
}

// routeKey identifies a route as the kernel does when it replaces one: by destination
// and metric.
type routeKey struct {
	namespace   string
	destination netip.Prefix
	metric      uint32
}

type neighborKey struct {
	link linkKey
	ip   netip.Addr
}

type forwardKey struct {
	link linkKey
	mac  MAC
	host netip.Addr // set only for flood entries, which have the zero MAC
}

func keyOfForward(namespace string, f Forward) forwardKey {
	key := forwardKey{link: linkKey{namespace, f.Link}, mac: f.MAC}
	if f.MAC.IsZero() {
		key.host = f.Host
	}
	return key
}

type channelKey struct{ local, remote netip.Addr }

// limitKey identifies a rate limit. A link has at most one for sending and one for receiving.
type limitKey struct {
	link     linkKey
	receives bool
}

type sysctlKey struct{ namespace, key string }

// intentKey identifies a firewall rule by its whole value and its Part.Owner, because rules are added and removed but
// never updated.
type intentKey struct {
	namespace, owner string
	intent           Intent
}

// index holds the objects of a list of parts, keyed by identity. If two objects have the same key, the later one wins.
type index struct {
	links     table[linkKey, Link]
	addrs     table[addrKey, Addr]
	routes    table[routeKey, Route]
	neighbors table[neighborKey, Neighbor]
	forwards  table[forwardKey, Forward]
	channels  table[channelKey, SAPair]
	limits    table[limitKey, Limit]
	sysctls   table[sysctlKey, Sysctl]
	intents   table[intentKey, Intent]
	tables    table[tableKey, Table]
	fastPaths table[string, FastPath]
	// creator maps the peer of each veth pair to the end that creates the pair.
	creator map[linkKey]linkKey
	// keeps is the set of Part.Owner values for which Part.KeepForwards is set.
	keeps map[string]bool
}

func newIndex(parts []Part) *index {
	x := &index{creator: make(map[linkKey]linkKey), keeps: make(map[string]bool)}
	for _, p := range parts {
		x.add(p)
	}
	return x
}

func (x *index) add(p Part) {
	for _, l := range p.Links {
		key := linkKey{p.Namespace, l.Name}
		x.links.put(key, owned[Link]{p.Owner, p.Namespace, l})
		if l.Peer.Name != "" {
			x.creator[l.Peer] = key
		}
	}
	for _, a := range p.Addrs {
		x.addrs.put(addrKey{linkKey{p.Namespace, a.Link}, a.Prefix}, owned[Addr]{p.Owner, p.Namespace, a})
	}
	for _, r := range p.Routes {
		x.routes.put(routeKey{p.Namespace, r.Destination, r.Metric}, owned[Route]{p.Owner, p.Namespace, r})
	}
	for _, n := range p.Neighbors {
		x.neighbors.put(neighborKey{linkKey{p.Namespace, n.Link}, n.IP}, owned[Neighbor]{p.Owner, p.Namespace, n})
	}
	for _, f := range p.Forwards {
		x.forwards.put(keyOfForward(p.Namespace, f), owned[Forward]{p.Owner, p.Namespace, f})
	}
	for _, c := range p.Channels {
		x.channels.put(channelKey{c.Local, c.Remote}, owned[SAPair]{p.Owner, p.Namespace, c})
	}
	if p.KeepForwards {
		x.keeps[p.Owner] = true
	}
	for _, l := range p.Limits {
		x.limits.put(limitKey{linkKey{p.Namespace, l.Link}, l.Through != ""}, owned[Limit]{p.Owner, p.Namespace, l})
	}
	for _, f := range p.FastPaths {
		x.fastPaths.put(f.Link, owned[FastPath]{p.Owner, p.Namespace, f})
	}
	for _, s := range p.Sysctls {
		x.sysctls.put(sysctlKey{p.Namespace, s.Key}, owned[Sysctl]{p.Owner, p.Namespace, s})
	}
	for _, t := range p.Tables {
		x.tables.put(tableKey{p.Namespace, t.String()}, owned[Table]{p.Owner, p.Namespace, t})
	}
	for _, i := range p.Intents {
		x.intents.put(intentKey{p.Namespace, p.Owner, i}, owned[Intent]{p.Owner, p.Namespace, i})
	}
}

// namespaces returns the sorted paths of the namespaces that contain a link or a per-link object, such as an address or
// a route. The host ("") comes first.
func (x *index) namespaces() []string {
	set := make(map[string]bool)
	collect(set, x.links)
	collect(set, x.addrs)
	collect(set, x.routes)
	collect(set, x.neighbors)
	collect(set, x.forwards)
	collect(set, x.limits)
	collect(set, x.fastPaths)
	return slices.Sorted(maps.Keys(set))
}

func collect[K comparable, T Object](set map[string]bool, t table[K, T]) {
	for _, row := range t.rows {
		set[row.namespace] = true
	}
}
