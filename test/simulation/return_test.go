package simulation

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
)

// This file plays Docker's containers, whose names and labels the daemon learns only after they have their addresses.

const (
	returnNetwork = "return"
	// earlyReturns counts the containers that have got their predecessor's address while a host was fenced.
	earlyReturns = "addresses that have returned behind a fence"
)

// addReturns ends some histories with restarts of one container while another host acknowledges nothing. The next container
// may have other names and labels. checkRights then shows whether the fence holds.
func addReturns(seed uint64, base history) history {
	const stream = 11
	g := &generator{Rand: rand.New(rand.NewPCG(seed, stream)), history: base}
	g.placeHosts(false)
	for _, e := range base.events {
		g.follow(e)
		g.lastID = max(g.lastID, e.container.id)
		if e.network.name == splitNetwork { // it has the subnet of returnNetwork
			return base
		}
	}
	if !g.oneIn(4) || len(g.members) < 2 {
		return base
	}

	for _, i := range g.members {
		g.events = append(g.events, event{kind: freeDisk, host: i}, event{kind: reconnect, host: i}, event{kind: startDaemon, host: i})
	}
	order := g.Perm(len(g.members))
	home, away := g.members[order[0]], g.members[order[1]]
	network := networkSpec{name: returnNetwork, bits: 24, encrypted: g.oneIn(2), ipv6: g.oneIn(3)}
	start := func(host int, spec containerSpec) event {
		g.lastID++
		spec.id = g.lastID
		return event{kind: startContainer, host: host, network: network, container: spec, pause: 8 * time.Second}
	}

	running := start(home, containerSpec{name: "a", app: "front", alias: "cache", holder: "slot"})
	g.events = append(g.events,
		event{kind: regainQuorum, pause: syncTime},
		event{kind: createNetwork, host: home, network: network, pause: 3 * time.Second},
		event{kind: createPolicy, host: home, network: network, from: "front", to: "db", pause: time.Second},
		start(away, containerSpec{name: "db", app: "db"}),
		running,
		event{kind: pick(g, stopDaemon, killDaemon, cutFromStore, partition, powerOff), host: away, pause: pick(g, 0, 10*time.Second)})

	for range 4 {
		next := running.container
		switch g.IntN(6) {
		case 0:
			next.app = pick(g, appLabels()...)
		case 1:
			next.alias = pick(g, "cache", "")
		case 2:
			next.name = pick(g, "a", "b")
		}

		g.events = append(g.events, event{kind: stopContainer, container: running.container, pause: pick(g, 50*time.Millisecond, 3*time.Second)})
		running = start(home, next)
		g.events = append(g.events, running)
		if g.oneIn(4) {
			g.events = append(g.events, event{kind: killDaemon, host: home}, event{kind: startDaemon, host: home, pause: 5 * time.Second})
		}
	}
	return g.history
}

// addPluginLabels gives a draft the labels of Docker's plugin, if its container has a holder. One of them differs at each start,
// so the address cannot return for the endpoint's rights alone.
func (c containerSpec) addPluginLabels(draft *engine.Endpoint) {
	if c.holder != "" {
		draft.Labels[cnm.LabelHolder] = c.holder
		draft.Labels["dnet.plugin.request"] = fmt.Sprint(c.id)
	}
}

// report plays the runtime's report on a container that has a holder, and has just started.
func (s *simulation) report(c *container) {
	if c.holder == "" || !c.host.Running() {
		return
	}
	for _, other := range s.order {
		if other.Running() && c.host.Agent.Fences(c.network.ID, other.ID()) {
			s.stats.add(earlyReturns)
		}
	}

	s.begin(c.host, "report on a container", func(d *engine.Engine) error {
		return d.EditContainer(s.ctx, c.attached.Sandbox, func(sb *engine.Sandbox, _ []*engine.Endpoint) {
			sb.Runtime = cnm.Runtime{ID: fmt.Sprint("id-", c.id), Name: c.name}
		})
	}, nil)
}
