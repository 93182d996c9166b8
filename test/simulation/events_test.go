package simulation

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// kind is the type of an event, and its text in traces.
type kind string

const (
	startContainer kind = "start container"
	stopContainer  kind = "stop container"
	createNetwork  kind = "create network"
	deleteNetwork  kind = "delete network"
	createService  kind = "create service"
	deleteService  kind = "delete service"
	createPolicy   kind = "create policy"
	deletePolicy   kind = "delete policy"
	rotateKeys     kind = "rotate keys"
	joinHost       kind = "join"
	removeHost     kind = "power off and remove"
	forceRemove    kind = "remove by force"
	leaveCluster   kind = "leave by force"
	upgradeHost    kind = "upgrade"
	cutHost        kind = "cut off"
	cutFromStore   kind = "cut from the store"
	partition      kind = "move to the minority side"
	lagWatches     kind = "lag watches"
	delayRequests  kind = "delay requests"
	reconnect      kind = "reconnect"
	loseQuorum     kind = "lose quorum"
	regainQuorum   kind = "regain quorum"
	backUp         kind = "back up"
	restore        kind = "restore"
	stopDaemon     kind = "stop daemon"
	killDaemon     kind = "kill daemon"
	powerOff       kind = "power off"
	startDaemon    kind = "start daemon"
	createFloating kind = "create floating service"
	deleteFloating kind = "delete floating service"
	fillDisk       kind = "fill the disk"
	freeDisk       kind = "free disk space"
)

// faultKinds returns the events that a seed chooses its faults from.
func faultKinds() []kind {
	return []kind{
		rotateKeys, joinHost, removeHost, forceRemove, upgradeHost, cutHost, cutFromStore, partition, lagWatches, delayRequests, loseQuorum, backUp,
		stopDaemon, killDaemon, powerOff,
	}
}

// The pools of names are small, so that they collide.
func networkNames() []string   { return []string{"red", "green", "blue"} }
func containerNames() []string { return []string{"a", "b", "c", "d", "e", "f", "g", "h", "i", "j"} }
func serviceNames() []string   { return []string{"web", "api"} }
func aliasNames() []string     { return []string{"web", "cache"} }
func appLabels() []string      { return []string{"front", "back", "db"} }

// networkSpec describes a network. A name always gets a subnet at the same base, so a new network reuses the addresses of a deleted one.
type networkSpec struct {
	name            string
	bits            int
	encrypted, ipv6 bool
}

func address4(network string, last int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, byte(slices.Index(networkNames(), network) + 1), 0, byte(last)})
}

// containerSpec describes a container. All but its name and app label are optional.
type containerSpec struct {
	id                        int
	name, app, alias, service string
	address                   netip.Addr
	// heirOf is the ID of an earlier container, whose IPv4 address it asks for.
	heirOf int
	// holder is set for a container whose runtime reports it after its start.
	holder string
}

// event is one step. Its kind says which fields count. An event that does not apply when its turn comes is skipped.
type event struct {
	kind kind
	// host carries it out or suffers it, and other is the host to remove. Both count from zero.
	host, other int
	network     networkSpec
	container   containerSpec
	service     string
	floating    floatingSpec
	// to and from are the app labels of a policy.
	to, from string
	delay    time.Duration
	// lagging limits a lag to the watch that covers these keys.
	lagging string
	// pause is the time until the next event. Operations that take longer overlap with it.
	pause time.Duration
}

func (e event) String() string {
	host, what := fmt.Sprint("h", e.host+1, ": "), ""
	switch c := e.container; e.kind {
	case startContainer:
		what = fmt.Sprintf("#%d %s in %s, app=%s alias=%q service=%q", c.id, c.name, e.network.name, c.app, c.alias, c.service)
		if c.address.IsValid() {
			what += fmt.Sprint(" address=", c.address)
		} else if c.heirOf != 0 {
			what += fmt.Sprint(" at the address of #", c.heirOf)
		}
	case stopContainer:
		what = fmt.Sprint("#", c.id)
	case createNetwork:
		what = fmt.Sprintf("%+v", e.network)
	case deleteNetwork:
		what = e.network.name
	case createFloating:
		what = fmt.Sprintf("%s in %s at %s, on %v, routed=%t", e.service, e.network.name, e.floating.at, e.floating.hosts, e.floating.routed)
	case createService, deleteService, deleteFloating:
		what = e.service + " in " + e.network.name
	case createPolicy, deletePolicy:
		what = e.policyName() + " in " + e.network.name
	case removeHost, forceRemove:
		what = fmt.Sprint("h", e.other+1)
	case lagWatches, delayRequests:
		what = fmt.Sprint("by ", e.delay)
	case loseQuorum, regainQuorum, backUp, restore:
		host = ""
	}
	return fmt.Sprintf("%s%s %s (then %s)", host, e.kind, what, e.pause)
}

func (e event) policyName() string { return e.from + "-to-" + e.to }

// lagOf returns the lag that a lagWatches event gives to the watch of a key prefix: none, half its delay, or all of it.
func (e event) lagOf(prefix string) time.Duration {
	if e.lagging != "" {
		if strings.HasPrefix(e.lagging, prefix) {
			return e.delay
		}
		return 0
	}

	prefix = strings.Join(strings.SplitN(prefix+"/", "/", 3)[:2], "/") // the rest has random IDs
	sum := sha256.Sum256(fmt.Append(nil, prefix, e))
	return e.delay * time.Duration(min(sum[0]%4, 2)) / 2
}

// history is all that a seed fixes.
type history struct {
	hosts int
	// upgraded is the host that the event upgradeHost restarts. With -1, that is the first host.
	upgraded int
	// distances has the round-trip time that each distant host adds, from start to end.
	distances map[int]time.Duration
	events    []event
}

// generator makes a history without looking at a cluster. It assumes that each event succeeds.
type generator struct {
	*rand.Rand
	history
	// members are the hosts that were not removed.
	members []int
	// faults are the kinds that this seed uses. Leaving most out makes the others meet more often.
	faults []kind
	// recoveries are the events that end the current faults.
	recoveries                             []event
	networks, containers, stopped, objects []event
	lastID                                 int
}

func pick[T any](g *generator, from ...T) T { return from[g.IntN(len(from))] }

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

// take removes a random event from a list.
func (g *generator) take(list *[]event) event {
	i := g.IntN(len(*list))
	e := (*list)[i]
	*list = slices.Delete(*list, i, i+1)
	return e
}

const maxHosts = 30

func generate(seed uint64) history {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), history: history{upgraded: -1}}
	// The cost grows with the square of the size, so large clusters are rare.
	switch n := g.IntN(200); {
	case n == 0:
		g.hosts = 13 + g.IntN(maxHosts-12)
	case n < 12:
		g.hosts = 6 + g.IntN(7)
	default:
		g.hosts = pick(g, 3, 3, 3, 3, 4, 4, 5)
	}
	for i := range g.hosts {
		g.members = append(g.members, i)
	}
	if g.oneIn(3) {
		g.upgraded = g.IntN(g.hosts)
	}
	for _, k := range faultKinds() {
		if g.oneIn(3) {
			g.faults = append(g.faults, k)
		}
	}
	g.addNetwork()
	g.addObject(createPolicy)
	for i := range g.hosts {
		g.addContainer(i)
	}
	for range 20 + g.IntN(30) {
		g.step()
	}
	return addReturns(seed, addSplit(seed, addStaleDecision(seed, extend(seed, g.history))))
}

func (g *generator) add(e event) {
	e.pause = pick[time.Duration](g, 0, 0, 0, 2, 20, 150, 400, 1000, 1000, 3000, 3000, 12000) * time.Millisecond
	g.events = append(g.events, e)
}

func (g *generator) member() int { return pick(g, g.members...) }

func (g *generator) step() {
	switch n := g.IntN(100); {
	case n < 20 && len(g.faults) > 0:
		g.addFault(pick(g, g.faults...))
	case n < 32 && len(g.recoveries) > 0:
		g.add(g.take(&g.recoveries))
	case n < 52 && len(g.containers) > 0:
		e := g.take(&g.containers)
		g.stopped = append(g.stopped, e)
		e.kind = stopContainer
		g.add(e)
	case n < 84:
		g.addContainer(g.member())
	case n < 91:
		g.addObject(pick(g, createPolicy, createService))
	case n < 95 && len(g.objects) > 0:
		e := g.take(&g.objects)
		e.kind, e.host = map[kind]kind{createPolicy: deletePolicy, createService: deleteService}[e.kind], g.member()
		g.add(e)
	case n < 98 && len(g.networks) < len(networkNames()):
		g.addNetwork()
	default:
		g.dropNetwork()
	}
}

func (g *generator) addNetwork() {
	free := slices.DeleteFunc(networkNames(), func(name string) bool {
		return slices.ContainsFunc(g.networks, func(e event) bool { return e.network.name == name })
	})
	// Small pools run out, and only large ones have spare addresses.
	e := event{kind: createNetwork, host: g.member(), network: networkSpec{name: free[0], bits: pick(g, 24, 24, 26, 28, 29), encrypted: g.oneIn(2), ipv6: g.oneIn(5)}}
	g.networks = append(g.networks, e)
	g.add(e)
	g.events[len(g.events)-1].pause += 10 * time.Millisecond
}

// dropNetwork empties a network and deletes it. The last network is created again.
func (g *generator) dropNetwork() {
	network := g.take(&g.networks).network
	inside := func(e event) bool { return e.network.name == network.name }
	for _, e := range slices.Concat(g.containers, g.objects) {
		if e.kind = map[kind]kind{startContainer: stopContainer, createService: deleteService}[e.kind]; inside(e) && e.kind != "" {
			g.add(e)
		}
	}
	g.containers, g.objects, g.stopped = slices.DeleteFunc(g.containers, inside), slices.DeleteFunc(g.objects, inside), slices.DeleteFunc(g.stopped, inside)
	g.add(event{kind: deleteNetwork, host: g.member(), network: network})
	if len(g.networks) == 0 {
		g.addNetwork()
	}
}

func (g *generator) addObject(k kind) {
	e := event{
		kind: k, host: g.member(), network: pick(g, g.networks...).network,
		service: pick(g, serviceNames()...), to: pick(g, appLabels()...), from: pick(g, appLabels()...),
	}
	g.objects = append(g.objects, e)
	g.add(e)
}

func (g *generator) addContainer(host int) {
	e := event{kind: startContainer, host: host, network: pick(g, g.networks...).network}
	e.container = containerSpec{
		name: pick(g, containerNames()...), app: pick(g, appLabels()...),
		alias: pick(g, append(aliasNames(), "", "", "")...), service: pick(g, append(serviceNames(), "", "", "")...),
	}
	if g.hosts > len(containerNames())/2 && !g.oneIn(4) {
		e.container.name += fmt.Sprint(host + 1) // or most hosts would get no container
	}
	switch size := 1 << (32 - e.network.bits); {
	case len(g.stopped) > 0 && g.oneIn(4): // a restart, which may keep the address
		e = g.take(&g.stopped)
		if g.oneIn(3) || !slices.Contains(g.members, e.host) {
			e.host = host
		}
	case len(g.stopped) > 0 && g.oneIn(2):
		last := g.stopped[len(g.stopped)-1]
		e.network, e.container.heirOf, g.stopped = last.network, last.container.id, g.stopped[:len(g.stopped)-1]
	case g.oneIn(6):
		e.container.address = address4(e.network.name, 2+g.IntN(5))
	case size >= 64 && g.oneIn(12): // where hosts keep their spares
		e.container.address = address4(e.network.name, size-16-g.IntN(8))
	}
	g.lastID++
	e.container.id = g.lastID
	g.containers = append(g.containers, e)
	g.add(e)
}

func (g *generator) addFault(k kind) {
	e := event{kind: k, host: g.member()}
	recovery := e
	switch k {
	case cutHost, cutFromStore, partition:
		recovery.kind = reconnect
	case lagWatches:
		e.delay, recovery.kind = pick[time.Duration](g, 30, 700, 4000)*time.Millisecond, reconnect
	case delayRequests:
		e.delay, recovery.kind = pick[time.Duration](g, 4, 40, 200)*time.Millisecond, reconnect
	case loseQuorum:
		recovery.kind = regainQuorum
	case backUp:
		recovery.kind = restore
	case stopDaemon, killDaemon, powerOff:
		recovery.kind = startDaemon
	case upgradeHost:
		e.host = max(g.upgraded, 0)
	case joinHost:
		e.host = g.hosts + g.count(joinHost)
		if e.host >= maxHosts {
			return
		}
		g.members = append(g.members, e.host)
	case removeHost, forceRemove:
		if len(g.members) <= 2 {
			return
		}
		e.other = e.host
		g.members = slices.DeleteFunc(g.members, func(i int) bool { return i == e.other })
		e.host = g.member()
		for _, c := range g.containers {
			if c.host == e.other {
				g.stopped = append(g.stopped, c)
			}
		}
	}
	if recovery.kind != k {
		g.recoveries = append(g.recoveries, recovery)
	}
	g.add(e)
}

func (g *generator) count(k kind) (n int) {
	for _, e := range g.events {
		if e.kind == k {
			n++
		}
	}
	return n
}
