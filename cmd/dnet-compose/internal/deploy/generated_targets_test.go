package deploy

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/deploy/story"
)

// TestGeneratedTargets deploys one checkout as two targets, whose files have fixed names and absolute paths at random. No target
// may write to, delete, run or join what the other has, and one that asks for nothing of the other's is never refused.
func TestGeneratedTargets(t *testing.T) {
	const commands = 10
	tally := story.Tally{}

	kerneltest.PlayStories(t, listSeeds(4, 30), func(t *testing.T, seed uint64) {
		withShop(t, func(s *fakeSite) { newTargetStory(s, seed, tally).play(commands) })
	})

	wantEach(t, tally, "refused a volume", "refused a path", "refused a network", "refused beside a target that is down", "kept volumes", "builds of one tag")
}

// drawnTarget is what a target's Compose file and hosts say.
type drawnTarget struct {
	name, host, volume, path, network, image string
}

// listResources returns what the target's service needs for itself, each as "KIND NAME".
func (d drawnTarget) listResources() []string {
	return []string{"volume " + d.volume + " on " + d.host, "path " + d.path + " on " + d.host, "network " + d.network}
}

// targetStory is one generated sequence of commands, with a model of who has what.
type targetStory struct {
	site    *fakeSite
	random  *rand.Rand
	tally   story.Tally
	log     []string
	targets [2]drawnTarget

	// owners has the target that has each resource, and builders the one whose command has built each image.
	owners, builders map[string]string
}

func newTargetStory(s *fakeSite, seed uint64, tally story.Tally) *targetStory {
	g := &targetStory{site: s, random: rand.New(rand.NewPCG(seed, 5)), tally: tally, owners: map[string]string{}, builders: map[string]string{}}

	for _, h := range s.hosts {
		for _, path := range []string{"/data/shop", "/data/app", "/data/staging"} {
			s.must(os.MkdirAll(filepath.Join(h.root, path), 0o755))
		}
	}
	g.targets = [2]drawnTarget{g.draw("app"), g.draw("staging")}

	return g
}

// draw returns a target in which each name is its own or a fixed one. Most targets have the same host.
func (g *targetStory) draw(name string) drawnTarget {
	pick := func() string { return []string{name, "shop"}[g.random.IntN(2)] }

	return drawnTarget{
		name: name, host: []string{"host2", "host3", "host3", "host3"}[g.random.IntN(4)],
		volume: pick() + "_data", path: "/data/" + pick(), network: pick() + "_default", image: pick() + "-db",
	}
}

func (g *targetStory) fatalf(format string, args ...any) {
	g.site.t.Helper()
	g.site.t.Fatalf("%s\n\n%s", fmt.Sprintf(format, args...), strings.Join(g.log, "\n"))
}

func (g *targetStory) play(commands int) {
	for range commands {
		d := &g.targets[g.random.IntN(2)]
		line := []string{"up --yes", "up --yes", "up --yes", "up --yes --build", "down", "down --volumes"}[g.random.IntN(6)]

		output, ok := g.run(*d, line)
		if strings.HasPrefix(line, "up") {
			g.judgeUp(d, output, ok)
		} else if !ok {
			g.fatalf("down fails")
		} else if line == "down --volumes" {
			g.release(*d, output)
		}
		g.checkContainers()
	}
}

// run runs a command of a target, and checks that the other's volumes and containers stay.
func (g *targetStory) run(d drawnTarget, line string) (output string, ok bool) {
	const file = `{services: {db: {image: %s, build: ., volumes: ["data:/data", "%s:/files"]}}, volumes: {data: {name: %s}}, networks: {default: {name: %s}}}`
	s := g.site

	s.otherDirectory = "/srv/" + d.name
	s.place(fmt.Sprintf(file, d.image, d.path, d.volume, d.network), d.host+" db;project: directory "+s.otherDirectory)
	s.rename(d.name)

	before := g.describeOthers(d.name)
	words := strings.Fields(line)
	output, err := s.run(words[0], words[1:]...)
	g.log = append(g.log, fmt.Sprintf("%+v: %s\n%s", d, line, output))
	g.tally["commands"]++

	if after := g.describeOthers(d.name); !slices.Equal(before, after) {
		g.fatalf("the other target has changed from %q to %q", before, after)
	}

	for _, c := range s.host(d.host).containers {
		if g.builders[c.image] == "" {
			g.builders[c.image] = d.name
		}
	}

	return output, err == nil
}

// describeOthers lists the containers and the volumes of the target that does not have a name.
func (g *targetStory) describeOthers(name string) (all []string) {
	for _, h := range g.site.hosts {
		for _, c := range h.containers {
			if c.project() != name {
				all = append(all, fmt.Sprint(c.ID, " ", c.started))
			}
		}
		for _, volume := range lists.SortedKeys(h.volumes) {
			if owner := g.owners["volume "+volume+" on "+h.name]; owner != "" && owner != name {
				all = append(all, volume+" "+h.volumes[volume].id)
			}
		}
	}

	return all
}

// judgeUp checks that up is refused exactly if the other target has one of the resources. A refused target gets another file.
func (g *targetStory) judgeUp(d *drawnTarget, output string, ok bool) {
	taken := lists.Filter(d.listResources(), func(resource string) bool { return g.owners[resource] != "" && g.owners[resource] != d.name })
	if ok != (len(taken) == 0) || strings.Contains(output, "warning") {
		g.fatalf("the other target has %q", taken)
	}

	if ok {
		for _, resource := range d.listResources() {
			g.owners[resource] = d.name
		}
		if g.targets[0].image == g.targets[1].image {
			g.tally["builds of one tag"]++
		}
		return
	}

	g.tally["refused a "+strings.Fields(taken[0])[0]]++
	if !slices.ContainsFunc(g.site.hosts, func(h *fakeHost) bool { return len(h.containers) > 0 }) {
		g.tally["refused beside a target that is down"]++
	}

	// A target that has data keeps its place, which other tests vary.
	next := g.draw(d.name)
	if slices.Contains(slices.Collect(maps.Values(g.owners)), d.name) {
		next.host, next.path = d.host, d.path
	}
	*d = next
}

// release frees what "down --volumes" has removed. A path stays.
func (g *targetStory) release(d drawnTarget, output string) {
	if strings.Contains(output, "keeps volume") {
		g.tally["kept volumes"]++
	}

	maps.DeleteFunc(g.owners, func(resource, owner string) bool { return owner == d.name && !strings.HasPrefix(resource, "path ") })
}

// checkContainers checks that each container has only what its target owns.
func (g *targetStory) checkContainers() {
	for _, h := range g.site.hosts {
		for _, c := range h.containers {
			has := []string{"network " + c.network()}
			for _, m := range c.Mounts {
				if m.Name != "" {
					has = append(has, "volume "+m.Name+" on "+h.name)
				} else {
					has = append(has, "path "+m.Source+" on "+h.name)
				}
			}

			foreign := lists.Filter(has, func(resource string) bool { return g.owners[resource] != c.project() })
			if len(foreign) > 0 || g.builders[c.image] != c.project() {
				g.fatalf("%s has %q of another target, and an image of %s", c.Name(), foreign, g.builders[c.image])
			}
		}
	}
}
