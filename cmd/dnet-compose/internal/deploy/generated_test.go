package deploy

import (
	"os"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/util/faketime"
	"github.com/docker/libnetwork/test/deploy/story"
)

// TestGeneratedDeployments runs stories on simulated hosts.
func TestGeneratedDeployments(t *testing.T) {
	const edits = 8
	tally := story.Tally{}
	// While a host is down, the first of these removes a service, and the second renames and moves one that has data.
	// The third interrupts the update of a service with two containers on a host. The fourth restarts a dependency.
	// In the fifth, a host has edited a file that the checkout then changes. The sixth kills a step with a dependency.
	// In the seventh, a refusal about a file follows one about data.
	seeds := listSeeds(2, 50, 492707, 492772, 906160, 981076, 672384, 672093, 189046)
	kerneltest.PlayStories(t, seeds, func(t *testing.T, seed uint64) {
		withSite(t, func(s *fakeSite) { story.Run(s.t, checkoutSite{s}, seed, edits, tally) })
	})
	wantEach(t, tally, "ended by kill", "ended by interrupt", "ended by fail", "refused moves", "moves", "rollbacks", "bad image", "bad file", "power", "service_healthy", "named changes", "second projects",
		"groups ended by kill", "groups ended by fail", string(story.OnHost), string(story.InNamedDirectory), string(story.OnLaptop))
}

// listSeeds returns a test's fixed seeds: those that have found a fault, and a short or a long series from 1. The race detector
// makes each story about ten times slower.
func listSeeds(short, long int, found ...uint64) []uint64 {
	count := kerneltest.Count(short, long)
	if faketime.RaceDetector {
		count = max(count/10, 1)
	}

	return append(found, kerneltest.FirstSeeds(count)...)
}

// wantEach fails the test if the long series of fixed seeds has never reached one of the cases.
func wantEach(t *testing.T, tally story.Tally, cases ...string) {
	t.Helper()
	t.Log(tally)

	if kerneltest.Count(0, 1) == 0 || faketime.RaceDetector || os.Getenv(kerneltest.SeedsVariable) != "" {
		return
	}
	for _, what := range cases {
		if tally[what] == 0 {
			t.Errorf("no story has %s", what)
		}
	}
}

// requestStride returns the distance between the requests at which a test injects a fault. The long form tries each.
func requestStride() int {
	if faketime.RaceDetector {
		return kerneltest.Count(7, 1)
	}

	return kerneltest.Count(4, 1)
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
