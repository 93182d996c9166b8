package deploy

import (
	"fmt"
	"path/filepath"
	"slices"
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

	onLaptop := laptopSite{site: s, laptop: laptop}
	onLaptop.writeInCheckout("production.env", "ROLE=production")

	return onLaptop
}

// checkout returns the project's directory on the laptop, whose path differs from that on the hosts.
func (s laptopSite) checkout() project {
	return project{fleet: fleet{s.laptop}, t: s.t, name: filepath.Join("alice", story.Name)}
}

func (s laptopSite) writeInCheckout(name, content string) {
	if name == "compose.hosts" {
		content += "\nproject: directory /var/lib/my projects/" + story.Name
	}

	replaceFile(s.t, s.laptop, filepath.Join(s.checkout().name, name), content)
}

func (s laptopSite) Write(host, name, content string) {
	if host != story.Hosts()[0] {
		s.site.Write(host, name, content)
		return
	}

	s.writeInCheckout(name, content)
}

func (s laptopSite) Image(_, tag, content string) { image(s.t, s.laptop, tag, content) }

func (s laptopSite) Up(fault story.Fault, flags ...string) (string, bool) {
	return s.runWithFault(s.checkout(), "--env-file production.env up", fault, append(slices.Clone(flags), "--local-images"))
}

func (s laptopSite) RollBack(fault story.Fault, flags ...string) (string, bool) {
	return s.runWithFault(s.checkout(), "rollback", fault, flags)
}

func (s laptopSite) DeployNeighbour(file, hosts string) {
	lines := "project: name " + story.DefaultName + "\nproject: file compose.staging.yaml\nproject: directory /var/lib/my projects/staging\n"

	s.writeInCheckout("compose.staging.yaml", file)
	s.writeInCheckout("compose.staging.hosts", lines+hosts)
	s.checkout().run("dnet compose --target staging up --remove-orphans --local-images")
}

func (s laptopSite) UseCompose(isNewest bool) {
	useCompose(s.t, s.laptop, map[bool]string{true: "compose", false: "runner-compose"}[isNewest])
}

func (s laptopSite) RunWithoutEnvFile(verb string, words ...string) (string, bool) {
	return s.runWithFault(s.checkout(), verb, story.Fault{}, words)
}

func (s laptopSite) RunAsOtherProject(verb string, words ...string) (string, bool) {
	return s.runWithFault(s.checkout(), "-p other --env-file production.env "+verb, story.Fault{}, words)
}

// TestGeneratedDeploymentsFromLaptop runs stories of TestGeneratedDeployments from outside the cluster.
func TestGeneratedDeploymentsFromLaptop(t *testing.T) {
	kerneltest.NeedLong(t)
	const seeds, edits = 3, 6

	for _, seed := range listSeeds(t, seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			tally := story.Tally{}
			story.Run(t, newLaptopSite(t), seed, edits, tally)
			t.Log(tally)
		})
	}
}
