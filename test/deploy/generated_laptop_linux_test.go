package deploy

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/deploy/story"
)

// laptopSite plays a story from a laptop, which gets the files and images that the story gives to the first host.
type laptopSite struct {
	*site
	laptop *host
}

func newLaptopSite(t *testing.T) laptopSite {
	s := newSite(t)
	laptop := newLaptop(t, s.fleet, func(h *host) { h.Docker = true })
	check(t, laptop.AwaitDocker())

	return laptopSite{site: s, laptop: laptop}
}

// checkout returns a project's directory on the laptop, whose path differs from that on the hosts.
func (s laptopSite) checkout(name string) project {
	return project{fleet: fleet{s.laptop}, t: s.t, name: filepath.Join("alice", name)}
}

func (s laptopSite) writeInCheckout(project, name, content string) {
	if name == "compose.hosts" {
		content += "\nproject: directory /var/lib/my projects/" + project
	}

	replaceFile(s.t, s.laptop, filepath.Join(s.checkout(project).name, name), content)
}

func (s laptopSite) Write(host, name, content string) {
	if host != story.Hosts()[0] {
		s.site.Write(host, name, content)
		return
	}

	s.writeInCheckout(story.Name, name, content)
}

func (s laptopSite) Image(_, tag, content string) { image(s.t, s.laptop, tag, content) }

func (s laptopSite) Up(fault story.Fault, flags ...string) (string, bool) {
	return s.runWithFault(s.checkout(story.Name), "up", fault, append(slices.Clone(flags), "--local-images"))
}

func (s laptopSite) RollBack(fault story.Fault, flags ...string) (string, bool) {
	return s.runWithFault(s.checkout(story.Name), "rollback", fault, flags)
}

func (s laptopSite) DeployNeighbour(file, hosts string) {
	s.writeInCheckout(story.DefaultName, "compose.yaml", file)
	s.writeInCheckout(story.DefaultName, "compose.hosts", strings.TrimSpace(hosts))
	s.checkout(story.DefaultName).run("dnet compose up --remove-orphans --local-images")
}

// TestGeneratedDeploymentsFromLaptop runs stories of TestGeneratedDeployments from outside the cluster.
func TestGeneratedDeploymentsFromLaptop(t *testing.T) {
	kerneltest.NeedLong(t)
	const seeds, edits = 3, 6

	for seed := uint64(1); seed <= seeds; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			tally := story.Tally{}
			story.Run(t, newLaptopSite(t), seed, edits, tally)
			t.Log(tally)
		})
	}
}
