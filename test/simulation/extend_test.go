package simulation

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"
)

// distantHost counts the hosts with a distance in the statistics.
const distantHost = "distant host"

// floatingSpec describes where a service is published. Each service has its own port.
type floatingSpec struct {
	at netip.AddrPort
	// hosts is its --publish-on.
	hosts []string
	// routed is true if the service has the same port at the routed address too.
	routed bool
}

func floatingAddresses() []netip.Addr {
	return []netip.Addr{netip.MustParseAddr("192.0.2.100"), netip.MustParseAddr("2001:db8::100")}
}

// extend adds distances, floating services and a full disk to a history. It has its own random numbers, so a seed keeps its other
// events, except in some histories whose only fault is the disk.
func extend(seed uint64, base history) history {
	const stream = 8 // gives the seeds that have found something their faults and timing
	g := &generator{Rand: rand.New(rand.NewPCG(seed, stream)), history: base}
	g.events, g.distances = nil, make(map[int]time.Duration)
	floating, disk, distant := g.oneIn(2), g.oneIn(3), g.oneIn(4)
	alone := disk && g.oneIn(2) // other faults would excuse the operations that fail
	g.placeHosts(distant)
	for i, e := range base.events {
		if alone && disturbs(e.kind) {
			continue
		}
		g.follow(e)
		if distant && e.kind == createNetwork {
			e.pause += 3 * time.Second // or the next events would find no network
		}
		g.events = append(g.events, e)
		if len(g.networks) == 0 {
			continue
		}
		if floating && i > 1 && (len(g.objects) == 0 || g.oneIn(8)) {
			g.stepFloating(i)
			if !disk && g.upgraded < 0 && g.oneIn(2) { // another condition would change the histories of the fixed seeds
				g.addOutage()
			}
		}
		if disk && i > g.hosts && g.oneIn(3+27*len(g.recoveries)) {
			g.stepDisk()
		}
	}
	return g.history
}

// disturbs reports whether an event excuses the operations that fail around it.
func disturbs(k kind) bool {
	return k != rotateKeys && k != joinHost && (slices.Contains(faultKinds(), k) || k == restore || k == reconnect)
}

// placeHosts lists the first members, and may give most of them a distance.
func (g *generator) placeHosts(distant bool) {
	for i := range g.hosts {
		g.members = append(g.members, i)
		if distant && !g.oneIn(3) {
			g.distances[i] = pick[time.Duration](g, 10, 80, 150) * time.Millisecond
		}
	}
}

// addOutage adds a fault of one host and its end, each with enough time for an election.
func (g *generator) addOutage() {
	g.events[len(g.events)-1].pause += learnTime + time.Second
	fault := event{kind: pick(g, partition, partition, cutHost, powerOff), host: g.member(), pause: failoverTime + time.Second}
	recovery := event{kind: reconnect, host: fault.host, pause: healTime + time.Second}
	if fault.kind == powerOff {
		recovery.kind = startDaemon
	}
	g.events = append(g.events, fault, recovery)
}

// follow tracks the members and networks of the base history. It deletes a network's floating services before the network.
func (g *generator) follow(e event) {
	inside := func(other event) bool { return other.network.name == e.network.name }
	switch e.kind {
	case joinHost:
		g.members = append(g.members, e.host)
	case removeHost, forceRemove:
		g.members = slices.DeleteFunc(g.members, func(i int) bool { return i == e.other })
	case createNetwork:
		g.networks = append(g.networks, e)
	case deleteNetwork:
		for _, service := range g.objects {
			service.kind = deleteFloating
			if inside(service) {
				g.insert(service)
			}
		}
		g.networks, g.objects = slices.DeleteFunc(g.networks, inside), slices.DeleteFunc(g.objects, inside)
	}
}

// insert adds an event in the middle of the last event's pause.
func (g *generator) insert(e event) {
	last := &g.events[len(g.events)-1]
	e.pause = last.pause / 2
	last.pause -= e.pause
	g.events = append(g.events, e)
}

// stepFloating creates or deletes a floating service. Those that are named like other services get backends.
func (g *generator) stepFloating(number int) {
	if len(g.objects) > 0 && g.oneIn(3) {
		e := g.take(&g.objects)
		e.kind, e.host = deleteFloating, g.member()
		g.insert(e)
		return
	}
	e := event{kind: createFloating, host: g.member(), network: pick(g, g.networks...).network, service: fmt.Sprint("door", number)}
	e.floating.at = netip.AddrPortFrom(pick(g, floatingAddresses()...), uint16(8000+number))
	if g.oneIn(3) {
		e.service = pick(g, serviceNames()...)
	}
	e.floating.routed = number%2 == 0
	limited := g.oneIn(3)
	for _, i := range g.members {
		if limited && !g.oneIn(3) {
			e.floating.hosts = append(e.floating.hosts, fmt.Sprint("h", i+1))
		}
	}
	g.objects = append(g.objects, e)
	g.insert(e)
}

// stepDisk fills a host's disk, or frees the one that is full.
func (g *generator) stepDisk() {
	if len(g.recoveries) > 0 {
		g.insert(g.take(&g.recoveries))
		return
	}
	host := g.member()
	g.recoveries = append(g.recoveries, event{kind: freeDisk, host: host})
	g.insert(event{kind: fillDisk, host: host})
}

// addStaleDecision ends a quarter of the histories with a change on one host, and a command that depends on it on
// another host, whose watches lag. Independent random events rarely meet like that.
func addStaleDecision(seed uint64, base history) history {
	const stream = 9
	g := &generator{Rand: rand.New(rand.NewPCG(seed, stream)), history: base}
	g.placeHosts(false)
	for _, e := range base.events {
		g.follow(e)
		g.lastID = max(g.lastID, e.container.id)
	}
	if !g.oneIn(4) || len(g.members) < 3 {
		return base
	}

	order := g.Perm(len(g.members))
	changing, lagging := g.members[order[0]], g.members[order[1]]
	network := pick(g, g.networks...).network

	if g.oneIn(2) {
		g.events = append(g.events,
			event{kind: lagWatches, host: lagging, lagging: endpointKeys, delay: 4 * time.Second},
			event{kind: createService, host: changing, network: network, service: "late", pause: time.Second},
			event{kind: forceRemove, host: lagging, other: changing, pause: time.Second})
		return g.history
	}

	for _, e := range base.events { // a host without containers does not confirm policies
		if e.kind == startContainer && e.host == lagging {
			g.events = append(g.events, event{kind: stopContainer, host: lagging, container: e.container})
		}
	}
	first := containerSpec{id: g.lastID + 1, name: "first", app: "late"}
	g.events = append(g.events,
		event{kind: lagWatches, host: lagging, lagging: networkKeys, delay: 4 * time.Second, pause: time.Second},
		event{kind: createPolicy, host: changing, network: network, from: "front", to: first.app, pause: time.Second},
		event{kind: startContainer, host: lagging, network: network, container: first, pause: 5 * time.Second})
	return g.history
}
