package deploy

import (
	"fmt"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/deploy/story"
)

// DeployOther implements story.ImageSite.
func (s *fakeSite) DeployOther(host, tag string) { s.asOtherProject(host, tag, "up --local-images") }

// Down implements story.ImageSite.
func (s *fakeSite) Down() {
	for _, h := range s.hosts {
		h.containers = nil
	}
}

// TestGeneratedImages runs stories of images on simulated hosts. To repeat one, name its subtest.
func TestGeneratedImages(t *testing.T) {
	const edits = 8

	first := kerneltest.Seed(t) % 1e6
	tally := story.Tally{}

	seeds := []uint64{257752} // the database gets a copy of a pulled image, which has lost its digest
	for i := range countSeeds(4, 300) {
		seeds = append(seeds, first+i)
	}
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			withSite(t, func(s *fakeSite) { story.RunImages(s.t, s, seed, edits, tally) })
		})
	}
	t.Log(tally)
}
