package imageplan

import (
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// PlanImageCheck plans the final comparison of the replicas' images. It leaves out the services whose hosts each build
// the image, since no two builds need be equal.
func (p *Planner) PlanImageCheck(services []string) plan.VerifyImages {
	return plan.VerifyImages{Services: lists.Filter(services, func(service string) bool {
		return !slices.Contains(p.builtOnEachHost, images.Normalize(p.project.ImageOf(service)))
	})}
}

// PlanRetirement plans the removal of old images, which follows a successful deployment. A rollback supersedes
// nothing, because the next deployment needs the newer image again.
func (p *Planner) PlanRetirement(services []string) []plan.Action {
	usesRollbackImage := slices.ContainsFunc(p.project.Images(services), images.IsKept)
	if p.NoStart || usesRollbackImage { // with --no-start, nothing has shown that the new images work
		return nil
	}

	// Even if no host removes anything, the action must record the deployed images.
	retire := plan.RetireImages{Services: services}
	for _, h := range p.Hosts {
		if !p.project.KeepsImages && p.maySupersede(h, services) {
			retire.RemoveOn = append(retire.RemoveOn, h.Name)
		}
	}

	return []plan.Action{retire}
}

// maySupersede reports whether the deployment may leave a host with images that dnet has delivered and that no service
// needs any more. It finds out by applying the planned actions to a copy of the host's image record.
func (p *Planner) maySupersede(h *survey.Facts, services []string) bool {
	const unknown images.Fingerprint = "unknown"

	record := h.Images.Record
	if len(record.Deliveries) == 0 { // dnet removes only the images that it has sent or built there
		return false
	}
	record.Choices = slices.Clone(record.Choices)
	record.Deployed = slices.Clone(record.Deployed)

	for _, use := range p.project.ImageUses(services) {
		currentHost := HostWithCurrentImage(p.project, p.ListedHosts(), h, use.Service)
		provide, _ := p.findProvideAction(currentHost, use.Name)
		if provide.Version.Image == "" { // assume that a pull or a build brings a new image
			provide.Version.Image = unknown
		}

		record.SetDeployed(use.Use, provide.Version.Image) // the image becomes the last deployed one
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
func HostWithCurrentImage(p *project.Project, hosts []*survey.Facts, h *survey.Facts, service string) *survey.Facts {
	var found *survey.Facts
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
func (p *Planner) findProvideAction(h *survey.Facts, name string) (_ plan.ProvideImage, found bool) {
	if h == nil {
		return plan.ProvideImage{}, false
	}

	for _, action := range p.later {
		provide, ok := action.(plan.ProvideImage)
		isForHost := ok && slices.Contains(provide.Hosts, h.Name)
		if isForHost && images.Normalize(provide.Name) == images.Normalize(name) {
			return provide, true
		}
	}

	return plan.ProvideImage{}, false
}

// AfterPull returns the actions that record the images which a host has pulled for services, so that the next
// deployment uses them.
func AfterPull(p *project.Project, s survey.Survey, h *survey.Facts, services []string) []plan.Action {
	planner := New(p, s, plan.Request{})

	var actions []plan.Action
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
				actions = append(actions, planner.provideFromTag(part, h, []*survey.Facts{h}))
			}
		}
	}

	return actions
}
