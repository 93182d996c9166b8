package deploy

import (
	"fmt"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/util/faketime"
	"github.com/docker/libnetwork/test/deploy/story"
)

// TestGeneratedDeployments runs stories on simulated hosts. To repeat one, name its subtest.
func TestGeneratedDeployments(t *testing.T) {
	const edits = 8
	first := kerneltest.Seed(t) % 1e6
	tally := story.Tally{}
	// While a host is down, the first of these removes a service, and the second renames and moves one that has data.
	// The third interrupts the update of a service with two containers on a host. The fourth restarts a dependency.
	// In the fifth, a host has edited a file that the checkout then changes. The sixth kills a step with a dependency.
	// In the seventh, a refusal about a file follows one about data.
	list := []uint64{492707, 492772, 906160, 981076, 672384, 672093, 189046}
	for i := range countSeeds(14, 400) {
		list = append(list, first+i)
	}
	for _, seed := range list {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withSite(t, func(s *fakeSite) { story.Run(s.t, checkoutSite{s}, seed, edits, tally) })
		})
	}
	t.Log(tally)
	for _, what := range []string{"ended by kill", "ended by interrupt", "ended by fail", "refused moves", "moves", "rollbacks", "bad image", "bad file", "power", "service_healthy", "named changes", "second projects",
		"groups ended by kill", "groups ended by fail", string(story.OnHost), string(story.InNamedDirectory), string(story.OnLaptop)} {
		if tally[what] == 0 && tally["ups"] > 2000 {
			t.Errorf("no story has %s", what)
		}
	}
}

// countSeeds returns how many stories a test runs. The race detector makes each about ten times slower.
func countSeeds(short, long int) uint64 {
	count := kerneltest.Count(short, long)
	if faketime.RaceDetector {
		count = max(count/10, 1)
	}

	return uint64(count)
}

// requestStride returns the distance between the requests at which a test injects a fault. The long form tries each.
func requestStride() int {
	if faketime.RaceDetector {
		return kerneltest.Count(7, 1)
	}

	return kerneltest.Count(2, 1)
}

// asProject runs a command of a second project, whose services must have no network.
func (s *fakeSite) asProject(name, file, hosts, line string) {
	s.t.Helper()

	defer func(model *types.Project, composeFile, lines string) {
		s.project = model
		s.composeFile = composeFile
		s.lines = lines
	}(s.project, s.composeFile, s.lines)

	s.place(file, hosts)
	s.project.Name = name
	s.succeeds(line)
}
