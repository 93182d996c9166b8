package deploy

import (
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

// TestGeneratedImages runs stories of images on simulated hosts.
func TestGeneratedImages(t *testing.T) {
	const edits = 8

	tally := story.Tally{}

	// In the story of the named seed, the database gets a copy of a pulled image, which has lost its digest.
	kerneltest.PlayStories(t, listSeeds(2, 30, 257752), func(t *testing.T, seed uint64) {
		withSite(t, func(s *fakeSite) { story.RunImages(s.t, s, seed, edits, tally) })
	})
	t.Log(tally)
}
