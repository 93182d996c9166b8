package cni

import (
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// TestSwarm has a Docker Engine as the manager of a swarm, and hosts with other runtimes in it, by the commands of the page for users.
func TestSwarm(t *testing.T) {
	kerneltest.RequireRoot(t)
	binaries.Dir(t, "dnet-swarm") // beside dnet, which is in the PATH of each host
	page := sections(t, "../../docs/runtimes/swarm.md")
	page["dnet"] = "dnet daemon &\n" + page["dnet"] // the page expects an installed daemon
	swarmJoin := regexp.MustCompile(`(?m)^dnet-swarm join .*$`).FindString(page["dnet"])
	for _, title := range []string{"podman", "containerd"} {
		page[title] = regexp.MustCompile(`(?m)^dnet cluster join .*$`).ReplaceAllLiteralString(recipes(t)[title], swarmJoin)
	}
	titles := []string{"Docker", "dnet", "podman", "containerd"}
	testhost.Reserve(t, len(titles))
	segment := kerneltest.NewNamespace(t)
	run(t, segment, "ip", "link", "add", "segment", "type", "bridge")
	run(t, segment, "ip", "link", "set", "segment", "up")
	var hosts []*shell
	var group sync.WaitGroup
	for i, title := range titles {
		at := slices.IndexFunc(participants, func(p participant) bool { return p.title == title })
		h := &shell{participant: participants[at]}
		hosts = append(hosts, h)
		h.open(t)
		port := "port" + title
		run(t, segment, "ip", "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", h.namespace)
		run(t, segment, "ip", "link", "set", port, "master", "segment", "up")
		group.Go(func() {
			h.do("ADDRESS=192.0.2." + string(rune('1'+i)) + "\n" + hostReady + h.prepare)
		})
	}
	group.Wait()
	manager := hosts[0]
	join := regexp.MustCompile(`SWMTKN-1-\S+`).FindString(manager.do(page[manager.title]))
	const waits = "$0\nuntil dnet network inspect app >/dev/null 2>&1; do sleep 0.2; done"
	for _, h := range hosts[1:] {
		group.Go(func() {
			commands := strings.ReplaceAll(page[h.title], "SWMTKN-1-...", join)
			h.do(typed(regexp.MustCompile(`(?m)^dnet-swarm join .*$`).ReplaceAllString(commands, waits), ""))
		})
	}
	group.Wait()
	for _, h := range hosts {
		for _, other := range hosts {
			if other == h {
				continue
			}
			// An entry of a host that an engine did not know yet comes a moment later.
			said := h.do("for try in 1 2 3 4 5 6; do " + h.inside + " wget -q -O - http://" + other.container + "/ && break; sleep 0.5; done")
			if !strings.Contains(said, greeting+" "+other.title) {
				t.Errorf("%s hears of %s: %s", h.title, other.title, said)
			}
		}
		line := regexp.MustCompile(`(?m)^` + h.inside + ` .*$`).FindString(page["Try it"])
		if !strings.Contains(h.do(line), greeting) {
			t.Errorf("%s: no container answers to %s", h.title, line)
		}
	}
	for _, h := range hosts[1:] {
		h.do(h.remove + "\ndnet-swarm leave")
	}
	manager.do(manager.remove) // refused while another host has left something of a container
}
