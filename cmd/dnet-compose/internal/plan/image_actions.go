package plan

import (
	"slices"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// PullMounted pulls an image that "docker compose pull" cannot pull alone, such as one that is only mounted.
type PullMounted struct{ Host, Image, Architecture string }

// Describe implements Action.
func (a PullMounted) Describe() (string, []string) { return a.Host, phrase("pull image %s", a.Image) }

// ProvideImage records which image a name stands for, and gives hosts that image under the name.
type ProvideImage struct {
	Name, Architecture string
	// Version is the image. It is empty if a pull or a build on From decides.
	Version images.Version
	// From is the host that has the image. If it is empty, only a registry may have it, and Advice says what to do
	// otherwise.
	From, Advice string
	// ByDigest lets the hosts try to pull the image first.
	ByDigest bool
	// Hosts need the image. Changed are those that may not have it under the name yet.
	Hosts, Changed []string
	// UsesToRecord has, by host, the uses of the image (services and image mounts). When the action runs, the host stores an
	// images.Choice with this Time for each of them.
	UsesToRecord map[string][]images.Use
	Time         time.Time
}

// AddUseToRecord makes a host record, when the action runs, that a service or an image mount uses this image.
func (a *ProvideImage) AddUseToRecord(h *survey.Facts, use images.Use) {
	if !slices.Contains(a.UsesToRecord[h.Name], use) {
		a.UsesToRecord[h.Name] = append(a.UsesToRecord[h.Name], use)
	}
}

// IsUndecided reports whether a pull or a build decides the image.
func (a ProvideImage) IsUndecided() bool { return a.Version == images.Version{} }

// Describe implements Action.
func (a ProvideImage) Describe() (string, []string) {
	switch {
	case len(a.Changed) == 0:
		return "", nil
	case a.From == "":
		return lists.Join(a.Changed), phrase("pull %s", a.Version.Digest)
	case slices.Equal(a.Changed, []string{a.From}): // the host has the image, but not under the tag
		return a.From, phrase("move the tag %s back to the project's image", a.Name)
	default:
		return lists.Join(a.Changed), phrase("get image %s from %s", a.Name, a.From)
	}
}

// VerifyImages checks that the replicas of each service run the same image.
type VerifyImages struct{ Services []string }

// Describe implements Action.
func (VerifyImages) Describe() (string, []string) { return "", nil }

// RetireImages records the images of services as their current ones, and removes those that this supersedes.
type RetireImages struct {
	Services []string
	// RemoveOn lists the hosts that may have images to remove.
	RemoveOn []string
}

// Describe implements Action.
func (a RetireImages) Describe() (string, []string) {
	if len(a.RemoveOn) == 0 {
		return "", nil
	}

	return lists.Join(a.RemoveOn), phrase("remove the project's superseded images, " +
		"unless something still needs them")
}
