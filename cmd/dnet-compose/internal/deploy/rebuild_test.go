package deploy

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
)

// buildAttested builds as BuildKit does in containerd's store. The same content keeps its manifest but gets a new ID, and
// the replaced image is deleted unless it has another tag.
func (s *fakeSite) buildAttested(h *fakeHost, tag, content string) {
	image := newImage(content, h.architecture, time.Unix(1, 0))
	image.ID = digestOf(fmt.Sprint("index", s.next()))
	image.Descriptor = &images.Descriptor{Digest: image.ID}
	image.Manifests = []images.Manifest{{ID: digestOf(content), Kind: "image", Available: true}}

	replaced := h.findImage(tag)
	h.tagImage(image, tag)
	h.images.list = slices.DeleteFunc(append(h.images.list, image), func(other *images.Image) bool {
		return other == replaced && len(other.RepoTags) == 0
	})
}

func TestUnchangedBuildKeepsItsImage(t *testing.T) {
	withSite(t, func(s *fakeSite) {
		h := s.host("host1")
		h.images.attestedContent = "v1"
		s.place("services: {web: {image: app, build: ., pull_policy: never}}", "host1 web")
		s.succeeds("up --build")
		container, imageID := h.containers[0].ID, h.findImage("app").ID

		for _, command := range []string{"up --build", "build", "up"} {
			// An image whose deployment has not finished may have no other tag to keep it during the build.
			h.findImage("app").RepoTags = []string{"app:latest"}

			s.succeeds(command)
			if h.containers[0].ID != container || h.findImage("app").ID != imageID || len(h.images.list) != 1 {
				t.Fatalf("%s has replaced the container or the image, or has left one of %d images over", command, len(h.images.list))
			}
		}

		s.succeeds("build --sbom=true")
		if h.findImage("app").ID == imageID {
			t.Error("the attestation that the user has asked for is lost")
		}

		s.succeeds("up")
		h.images.attestedContent = "v2"
		s.succeeds("up --build")
		s.runsImages("v2||")

		for _, image := range h.images.list {
			if slices.ContainsFunc(image.RepoTags, func(tag string) bool { return strings.Contains(tag, ":build-") }) {
				t.Errorf("a holding tag is left in %q", image.RepoTags)
			}
		}
	})
}
