package placement

import (
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
)

// withImage returns the facts of a host that has one image.
func withImage(name string) ImageFacts {
	var facts ImageFacts
	facts.Set(name, &images.Image{})

	return facts
}

// In containerd's store, a rebuild that changes nothing keeps the manifest, and replaces the index that is the ID.
func TestForecastAfterARebuild(t *testing.T) {
	p := place(t, load(t, "services: {web: {image: x}}"), "a")

	h := &Facts{Name: "a"}
	h.Images.Set("x", &images.Image{ID: "new index", Manifests: []images.Manifest{{ID: "manifest"}}})

	// Older releases of Compose label a container with the index.
	for label, want := range map[string]verdict{"manifest": unchanged, "old manifest": differs, "old index": differs} {
		container := Container{ImageID: "old index", Labels: map[string]string{"com.docker.compose.image": label}}
		if got := p.newImagePlanner(Survey{}, Request{}).forecastImage(h, "web", container); got != want {
			t.Errorf("with the label %q, the verdict is %d, want %d", label, got, want)
		}
	}
}
