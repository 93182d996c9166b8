package placement

import (
	"slices"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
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

// addUseToRecord makes a host record, when the action runs, that a service or an image mount uses this image.
func (a *ProvideImage) addUseToRecord(h *Facts, use images.Use) {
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
		return joinWithCommas(a.Changed), phrase("pull %s", a.Version.Digest)
	case slices.Equal(a.Changed, []string{a.From}): // the host has the image, but not under the tag
		return a.From, phrase("move the tag %s back to the project's image", a.Name)
	default:
		return joinWithCommas(a.Changed), phrase("get image %s from %s", a.Name, a.From)
	}
}

// VerifyImages checks that the replicas of each service run the same image.
type VerifyImages struct{ Services []string }

// Describe implements Action.
func (VerifyImages) Describe() (string, []string) { return "", nil }

// planImageCheck plans the final comparison of the replicas' images. It leaves out the services whose hosts each build
// the image, since no two builds need be equal.
func (p *imagePlanner) planImageCheck(services []string) VerifyImages {
	return VerifyImages{Services: filter(services, func(service string) bool {
		return !slices.Contains(p.builtOnEachHost, images.Normalize(p.ImageOf(service)))
	})}
}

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

	return joinWithCommas(a.RemoveOn), phrase("remove the project's superseded images, " +
		"unless something still needs them")
}

// planRetirement plans the removal of old images, which follows a successful deployment. A rollback supersedes
// nothing, because the next deployment needs the newer image again.
func (p *imagePlanner) planRetirement(services []string) []Action {
	usesRollbackImage := slices.ContainsFunc(p.Images(services), images.IsKept)
	if p.flags.noStart || usesRollbackImage { // with --no-start, nothing has shown that the new images work
		return nil
	}

	// Even if no host removes anything, the action must record the deployed images.
	retire := RetireImages{Services: services}
	for _, h := range p.hostFacts {
		if !p.keepsImages && p.maySupersede(h, services) {
			retire.RemoveOn = append(retire.RemoveOn, h.Name)
		}
	}

	return []Action{retire}
}

// maySupersede reports whether the deployment may leave a host with images that dnet has delivered and that no service
// needs any more. It finds out by applying the planned actions to a copy of the host's image record.
func (p *imagePlanner) maySupersede(h *Facts, services []string) bool {
	const unknown images.Fingerprint = "unknown"

	record := h.Images.Record
	if len(record.Deliveries) == 0 { // dnet removes only the images that it has sent or built there
		return false
	}
	record.Choices = slices.Clone(record.Choices)
	record.Releases = slices.Clone(record.Releases)

	for _, use := range p.ImageUses(services) {
		releaseHost := p.HostWithCurrentImage(p.listedHosts(), h, use.Service)
		provide, _ := p.findProvideAction(releaseHost, use.Name)
		if provide.Version.Image == "" { // assume that a pull or a build brings a new image
			provide.Version.Image = unknown
		}

		record.SetRelease(use.Use, provide.Version.Image) // the image becomes the last deployed one
		for _, recordedUse := range provide.UsesToRecord[h.Name] {
			record.SetChoice(images.Choice{
				Use:          recordedUse,
				Architecture: provide.Architecture,
				Version:      provide.Version,
			})
		}
	}

	return len(record.Superseded()) > 0
}

// HostWithCurrentImage returns the host whose image of a service counts as the current one on h: h itself if it runs the
// service, or else another of the hosts that does, preferably of its architecture. It returns nil if none does.
//
// A host that does not run a service can still have its images, for example because it builds them. It must know which
// image is deployed, to keep that one and its predecessor when it removes old images.
func (p *Placement) HostWithCurrentImage(hosts []*Facts, h *Facts, service string) *Facts {
	var found *Facts
	for _, other := range hosts {
		if !p.IsPlacedOn(other.Name, service) {
			continue
		}
		if other == h {
			return h
		}
		if found == nil || other.Architecture == h.Architecture {
			found = other
		}
	}

	return found
}

// findProvideAction returns the planned action that gives a host an image under a name. The host may be nil.
func (p *imagePlanner) findProvideAction(h *Facts, name string) (_ ProvideImage, found bool) {
	if h == nil {
		return ProvideImage{}, false
	}

	for _, action := range p.planned {
		provide, ok := action.(ProvideImage)
		isForHost := ok && slices.Contains(provide.Hosts, h.Name)
		if isForHost && images.Normalize(provide.Name) == images.Normalize(name) {
			return provide, true
		}
	}

	return ProvideImage{}, false
}

// AlwaysPulls reports whether "docker compose pull" without flags either pulls a service's image or fails.
func (p *Placement) AlwaysPulls(service string) bool {
	s := p.services[service]
	return s.Build == nil && (s.PullPolicy == "" || s.PullPolicy == types.PullPolicyAlways)
}

// AfterPull returns the actions that record the images which a host has pulled for services, so that the next
// deployment uses them.
func (p *Placement) AfterPull(s Survey, h *Facts, services []string) []Action {
	planner := p.newImagePlanner(s, Request{})

	var actions []Action
	for _, g := range planner.groupImages(services) {
		if g.taggedOn(h) == nil || images.IsImmutable(g.name) { // nothing was pulled, or a digest leaves no choice
			continue
		}

		// Record the pull only for the part that includes h. A service with data in another part keeps its image.
		for _, part := range planner.splitOffProtected(g) {
			isPulled := slices.ContainsFunc(part.selectedMembers(), func(m imageMember) bool {
				return m.host == h && (m.runsImage() || m.IsHook()) // Compose does not pull mounted images
			})
			if isPulled {
				actions = append(actions, planner.provideFromTag(part, h, []*Facts{h}))
			}
		}
	}

	return actions
}
