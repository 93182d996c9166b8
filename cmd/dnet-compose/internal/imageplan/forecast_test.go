package imageplan

import (
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
)

// In containerd's store, a rebuild that changes nothing keeps the manifest, and replaces the index that is the ID.
func TestForecastAfterARebuild(t *testing.T) {
	p := surveytest.Place(t, projecttest.Load(t, "services: {web: {image: x}}"), "a")

	h := &survey.Facts{Name: "a"}
	h.Images.Set("x", &images.Image{ID: "new index", Manifests: []images.Manifest{{ID: "manifest"}}})

	// Older releases of Compose label a container with the index.
	for label, want := range map[string]survey.Verdict{"manifest": survey.Unchanged, "old manifest": survey.Differs, "old index": survey.Differs} {
		container := survey.Container{ImageID: "old index", Labels: map[string]string{"com.docker.compose.image": label}}
		if got := New(p, survey.Survey{}, plan.Request{}).ForecastImage(h, "web", container); got != want {
			t.Errorf("with the label %q, the verdict is %d, want %d", label, got, want)
		}
	}
}
