package model

import (
	"fmt"
	"math/rand/v2"
	"slices"
)

// Scenario is a list of steps for some hosts.
type Scenario struct {
	Hosts []Host
	Steps []Step
}

// randomSteps is how many steps follow those that create two of each object.
const randomSteps = 14

// Seeds up to LANSeeds have all hosts on the LAN. Those up to SiteSeeds add NAT, VPNs and host access, and those up to RuntimeSeeds
// Docker and podman. Higher ones have egress policies, and every third of them the runtimes too. Those above EgressSeeds also
// have disks: one hangs, and then some lose power.
const (
	LANSeeds     = 200
	SiteSeeds    = 230
	RuntimeSeeds = 240
	EgressSeeds  = 270
)

// Odd seeds publish their first services as ranges. These start at firstRange, above the single ports, and end below 9000.
const maxRanges, firstRange = 4, 8700

type generator struct {
	*rand.Rand
	world  *World
	steps  []Step
	serial int
	// sites says that the seed is one of those with sites.
	sites bool
	// egress says that it is one of those with egress policies.
	egress bool
	// oneInterface says that most of its overlay networks have that option.
	oneInterface bool
	// ranges is how many more services publish a range.
	ranges int
}

// Generate returns the scenario of a seed.
func Generate(seed uint64) Scenario {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), world: &World{}}
	for range pick(g, 1, 1, 2, 2, 2, 3, 4) {
		g.world.Hosts = append(g.world.Hosts, Host{BridgeNetfilter: g.percent(60), IPTables: g.percent(30), StrictRPFilter: g.percent(30), ForwardDrop: g.percent(25)})
	}
	disks := seed > EgressSeeds
	if disks {
		g.addDisks()
	}
	for i := range g.world.Hosts { // draws nothing, so the seed's other choices stay
		g.world.Hosts[i].FullPath = (seed+uint64(i))%3 == 2
		g.world.Hosts[i].FlowCache = (seed+uint64(i))%3 == 1
	}
	if g.sites = seed > LANSeeds && seed <= SiteSeeds; g.sites {
		g.spread()
	}
	g.oneInterface = seed%4 == 2
	g.egress, g.ranges = seed > RuntimeSeeds, int(seed%2)*maxRanges
	for i := range g.world.Hosts {
		g.world.Hosts[i].Upstream = g.egress
	}
	if seed > SiteSeeds && (!g.egress || seed%3 == 0) {
		for i := range g.world.Hosts {
			h := &g.world.Hosts[i]
			h.Runtime = []Runtime{Docker, Podman}[(seed+uint64(i))%2]
			h.BridgeNetfilter = h.BridgeNetfilter || h.Runtime == Docker // which turns it on
		}
	}
	if g.percent(50) {
		g.add(1, g.file)
	}
	for _, overlay := range []bool{true, false} {
		have := len(where(g.world.Networks, func(n Network) bool { return n.Overlay == overlay }))
		g.add(2-have, func() Step { return g.network(g.host(), overlay) })
	}
	g.add(2, g.anyService)
	g.add(1, g.anyPolicy)
	g.add(4, g.start)
	g.add(2, g.anyPolicy)
	if disks {
		g.diskFaults()
	} else {
		g.randomSteps(randomSteps)
	}
	return Scenario{g.world.Hosts, g.steps}
}

// randomSteps adds steps of any kind, and ends the outage that they leave.
func (g *generator) randomSteps(count int) {
	g.add(count, g.step)
	if g.world.Outage.Host != 0 {
		g.add(1, func() Step { return Recover{} })
	}
}

// diskFaults adds steps while a disk hangs, and after a power loss.
func (g *generator) diskFaults() {
	g.add(1, func() Step { return Outage{g.host(), DiskHangs} })
	g.add(randomSteps/2, func() Step {
		for {
			s := g.step()
			if _, ends := s.(Recover); !ends {
				return s
			}
		}
	})
	g.add(1, func() Step { return Recover{} })
	g.add(1, func() Step { return Reboot{pick(g, 0, g.host()), true} })
	g.randomSteps(randomSteps / 4)
}

// addDisks gives a disk to each of at least two hosts, and mostly to enough for three etcd members.
func (g *generator) addDisks() {
	for least := pick(g, 2, 3, 3, 3); len(g.world.Hosts) < least; {
		g.world.Hosts = append(g.world.Hosts, g.world.Hosts[0])
	}
	for i := range g.world.Hosts {
		g.world.Hosts[i].Disk = true
	}
}

// spread puts at least two hosts at sites. The others can call all but the last.
func (g *generator) spread() {
	if len(g.world.Hosts) == 1 {
		g.world.Hosts = append(g.world.Hosts, g.world.Hosts[0])
	}
	for i := range g.world.Hosts {
		h := &g.world.Hosts[i]
		h.Site = pick(g, OnLAN, OnLAN, CloudNAT)
		if i == len(g.world.Hosts)-1 {
			h.Site = pick(g, OnLAN, CloudNAT, HomeNAT, HomeNAT, UDPBlocked)
		}
		h.Narrow, h.ExitNode = h.Site != OnLAN && g.percent(50), g.percent(35)
	}
}

// add draws steps until count of them were possible.
func (g *generator) add(count int, draw func() Step) {
	for count > 0 {
		s := draw()
		if next := g.world.After(s); next != nil {
			g.world, g.steps, count = next, append(g.steps, s), count-1
		}
	}
}

func pick[T any](g *generator, from ...T) (one T) {
	if len(from) == 0 {
		return one
	}
	return from[g.IntN(len(from))]
}

func (g *generator) percent(p int) bool { return g.IntN(100) < p }
func (g *generator) host() int          { return 1 + g.IntN(len(g.world.Hosts)) }
func (g *generator) app() string        { return pick(g, "web", "db") }

// name returns a new name. Networks are restored and ranked by name, so these sort on both sides of the built-in ones.
func (g *generator) name(kind string) string {
	g.serial++
	return fmt.Sprintf("%c%c-%s%d", pick(g, []rune("aabcez")...), 'a'+g.IntN(26), kind, g.serial)
}

// port returns a new host port if one is wanted, and zero otherwise.
func (g *generator) port(wanted bool) int {
	g.serial++
	if wanted {
		return 8000 + g.serial
	}
	return 0
}

func (g *generator) step() Step {
	if g.world.Outage.Host != 0 && g.percent(20) {
		return Recover{}
	}
	remove := func() Step { return Remove{pick(g, g.steps...)} }
	outage := func() Step { return Outage{g.host(), pick(g, Stopped, PoweredOff, Partitioned)} }
	return pick(g, g.start, g.connect, g.connect, g.connect, g.anyPolicy, g.anyPolicy, g.anyService, g.file, remove, remove, remove, outage,
		func() Step { return g.network(g.host(), g.percent(50)) },
		func() Step { return Remove{pick(g, g.world.Endpoints...)} },
		func() Step { return Restart{g.host(), g.percent(50)} },
		func() Step { return Reboot{pick(g, 0, g.host(), g.host()), g.percent(50)} },
		func() Step { return Flush{g.host()} },
	)()
}

func (g *generator) network(host int, overlay bool) Network {
	n := Network{Name: g.name("net"), Host: host, Overlay: overlay, Encrypted: overlay && (g.percent(50) || g.world.crossesNAT()), Internal: g.percent(15), IPv6: g.percent(50)}
	n.HostAccess = g.sites && overlay && g.percent(40)
	n.OneInterface = g.oneInterface && overlay && !n.Internal && !n.HostAccess && g.serial%3 != 0 // draws nothing
	return n
}

func (g *generator) service(n Network, host int) Service {
	s := Service{Name: g.name("svc"), Network: n.Name, Host: host, Port: g.port(!n.Internal && g.percent(85))}
	if s.Port != 0 && g.ranges > 0 {
		g.ranges--
		s.Port, s.Range = firstRange+g.ranges*RangeLength+1, true
	}
	return s
}

func (g *generator) anyService() Step { return g.service(pick(g, g.world.Networks...), g.host()) }

func (g *generator) policy(n Network, host int) Policy {
	p := Policy{Name: g.name("pol"), Network: n.Name, Host: host, App: pick(g, "", g.app())}
	if g.egress && g.percent(70) {
		return g.egressPolicy(p)
	}
	for range pick(g, 0, 1, 1, 2, 2, 3) {
		from := pick(g, "app=web", "app=db", "app="+g.app(), Office, Office, LAN, Private, "all", "network:"+pick(g, g.world.Networks...).Name)
		if !slices.Contains(p.From, from) {
			p.From = append(p.From, from)
		}
	}
	if len(p.From) > 0 {
		p.Ports = pick(g, nil, nil, []string{"80/tcp"}, []string{"80/udp"}, []string{"80/tcp", "80/udp"}, []string{"81-90/tcp", "icmp"})
	}
	return p
}

func (g *generator) anyPolicy() Step { return g.policy(pick(g, g.world.Networks...), g.host()) }

func (g *generator) endpoint(container string, n Network) Endpoint {
	e := Endpoint{Container: container, Network: n.Name, App: g.app(), Port: g.port(!n.Overlay && !n.Internal && g.percent(30))}
	if g.percent(65) {
		e.Service = pick(g, where(g.world.Services, func(s Service) bool { return s.Network == n.Name })...).Name
	}
	return e
}

func (g *generator) connect() Step {
	return g.endpoint(pick(g, g.world.Containers...).Name, pick(g, g.world.Networks...))
}

func (g *generator) start() Step {
	s := Start{Container: Container{Name: g.name("c"), Host: g.host(), Port: g.port(len(g.world.Containers) < 2 || g.percent(50))}}
	networks := where(g.world.Networks, func(n Network) bool { return n.On(s.Host) })
	for _, i := range g.Perm(len(networks))[:min(pick(g, 1, 2, 2, 3), len(networks))] {
		s.Endpoints = append(s.Endpoints, g.endpoint(s.Name, networks[i]))
	}
	if runtime := g.world.Hosts[s.Host-1].Runtime; runtime != NoRuntime && len(s.Endpoints) > 0 && g.percent(60) {
		s.Runtime, s.Port, s.Endpoints = runtime, 0, s.Endpoints[:1]
		s.Endpoints[0].Port = 0
	}
	return s
}

// file declares two networks, with a service, a policy and a container each at most.
func (g *generator) file() Step {
	a := Apply{File: g.name("file"), Host: g.host()}
	containers := where(g.world.Containers, func(c Container) bool { return c.Host == a.Host })
	for i := range 2 {
		n := g.network(a.Host, g.percent(65))
		a.Objects = append(a.Objects, n)
		var s Service
		if g.percent(50) {
			s = g.service(n, a.Host)
			a.Objects = append(a.Objects, s)
		}
		if g.percent(50) {
			a.Objects = append(a.Objects, g.policy(n, a.Host))
		}
		if i < len(containers) && g.percent(70) {
			e := g.endpoint(containers[i].Name, n)
			e.Service, e.File = s.Name, a.File
			a.Objects = append(a.Objects, e)
		}
	}
	return a
}
