package deploy

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/deploy/story"
)

// placedSite plays a story from a checkout, which gets the files and images that the story gives to the first host.
type placedSite struct {
	*site
	place    story.Place
	checkout project
}

func (s *placedSite) PlaceCheckout(place story.Place) {
	s.place = place
	s.checkout = s.project

	if place == story.OnLaptop { // the path of its checkout differs from that on the hosts
		laptop := newLaptop(s.t, s.fleet, func(h *host) { h.Docker = true })
		check(s.t, laptop.AwaitDocker())
		s.checkout = project{fleet: fleet{laptop}, t: s.t, name: filepath.Join("alice", story.Name)}
	}

	s.writeInCheckout("production.env", "ROLE=production")
}

// machine returns the machine that has the checkout.
func (s *placedSite) machine() *host { return s.checkout.fleet[0] }

func (s *placedSite) writeInCheckout(name, content string) {
	if name == "compose.hosts" && s.place != story.OnHost {
		content += "\nproject: directory /var/lib/my projects/" + story.Name
	}

	replaceFile(s.t, s.machine(), filepath.Join(s.checkout.name, name), content)
}

func (s *placedSite) Write(host, name, content string) {
	if host != story.Hosts()[0] {
		s.site.Write(host, name, content)
		return
	}

	s.writeInCheckout(name, content)
}

func (s *placedSite) Image(_, tag, content string) { image(s.t, s.machine(), tag, content) }

func (s *placedSite) Up(fault story.Fault, flags ...string) (string, bool) {
	if s.place == story.OnLaptop {
		flags = append(slices.Clone(flags), "--local-images")
	}

	return s.runWithFault(s.checkout, "--env-file production.env up", fault, flags)
}

func (s *placedSite) RollBack(fault story.Fault, flags ...string) (string, bool) {
	return s.runWithFault(s.checkout, "rollback", fault, flags)
}

func (s *placedSite) DeployNeighbour(file, hosts string) {
	if s.place == story.OnHost {
		neighbour := project{fleet: s.fleet, t: s.t, name: story.DefaultName}
		replaceFile(s.t, s.machine(), filepath.Join(neighbour.name, "compose.yaml"), file)
		neighbour.place(hosts)
		neighbour.run("dnet compose up --remove-orphans")
		return
	}

	lines := "project: name " + story.DefaultName + "\nproject: file compose.staging.yaml\nproject: directory /var/lib/my projects/staging\n"

	s.writeInCheckout("compose.staging.yaml", file)
	s.writeInCheckout("compose.staging.hosts", lines+hosts)
	s.checkout.run("dnet compose --target staging up --remove-orphans --local-images")
}

func (s *placedSite) UseCompose(isNewest bool) {
	useCompose(s.t, s.machine(), map[bool]string{true: "compose", false: "runner-compose"}[isNewest])
}

func (s *placedSite) RunWithoutEnvFile(verb string, words ...string) (string, bool) {
	return s.runWithFault(s.checkout, verb, story.Fault{}, words)
}

func (s *placedSite) RunAsOtherProject(verb string, words ...string) (string, bool) {
	return s.runWithFault(s.checkout, "-p other --env-file production.env "+verb, story.Fault{}, words)
}

// TestGeneratedDeployments runs generated stories on real hosts.
func TestGeneratedDeployments(t *testing.T) {
	kerneltest.NeedLong(t)
	const seeds, edits = 10, 6
	tally := story.Tally{}
	kerneltest.PlayStories(t, kerneltest.FirstSeeds(seeds), func(t *testing.T, seed uint64) {
		story.Run(t, &placedSite{site: newSite(t)}, seed, edits, tally)
	})
	t.Log(tally)
}
