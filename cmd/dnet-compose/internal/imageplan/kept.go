package imageplan

import (
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// A rollback names each image by its kept tag. "docker system prune --all" removes that tag even from an image that it
// spares, so the image is also looked for by its fingerprint.

// listFingerprints returns the fingerprints of a version's image on all architectures.
func listFingerprints(version *versions.Version) []images.Fingerprint {
	fingerprints := []images.Fingerprint{version.Image}
	for _, architecture := range lists.SortedKeys(version.Images) {
		fingerprints = append(fingerprints, version.Images[architecture].Image)
	}

	return fingerprints
}

// ListUntaggedVersions returns the images of a rollback whose kept tag one of the service's hosts lacks. The survey must
// look for them on all hosts.
func ListUntaggedVersions(p *project.Project, s survey.Survey) []images.Fingerprint {

	var wanted []images.Fingerprint
	for _, service := range p.All() {
		tag := p.ImageOf(service)
		lacksTag := func(h *survey.Facts) bool { return h.Images.Find(tag) == nil }

		if version := p.Rollback.Versions[tag]; version != nil && slices.ContainsFunc(s.HostsOf(p, service), lacksTag) {
			wanted = append(wanted, listFingerprints(version)...)
		}
	}

	return wanted
}

func (p *Planner) isKeptByRollback(g *imageGroup) bool {
	return p.project.Rollback.Versions[g.name] != nil
}

// planKeptImage plans to give a host the image of a rollback under its kept tag. The image comes from that host itself,
// from another host, or by its digest from a registry.
func (p *Planner) planKeptImage(g *imageGroup, h *survey.Facts) {
	version := p.project.Rollback.Versions[g.name]

	for _, source := range append([]*survey.Facts{h}, p.decidingHosts(g)...) {
		if image := findKeptImage(g, source, version); image != nil {
			provide := p.provideFromTag(g, source, []*survey.Facts{h})
			provide.Version = image.Version(g.name)
			provide.Changed = []string{h.Name}
			provide.UsesToRecord = nil // there is no choice to record
			p.later = append(p.later, provide)
			return
		}
	}

	const problem = "no host that answers has its earlier image any more, as after docker system prune --all"
	service := g.selectedMembers()[0].Service

	recorded := version.Images[g.architecture]
	if recorded.Digest == "" {
		p.Refuse("service %q cannot go back: %s", service, problem)
		return
	}

	p.later = append(p.later, plan.ProvideImage{
		Name:         g.name,
		Architecture: g.architecture,
		Version:      recorded,
		Advice:       "service " + service + " cannot go back: " + problem,
		ByDigest:     true,
		Hosts:        []string{h.Name},
		Changed:      []string{h.Name},
	})
}

// findKeptImage returns a host's copy of a version's image that suits a group, or nil.
func findKeptImage(g *imageGroup, h *survey.Facts, version *versions.Version) *images.Image {
	if tagged := g.taggedOn(h); tagged != nil {
		return tagged
	}

	for _, fingerprint := range listFingerprints(version) {
		if image := h.Images.FindVersion(fingerprint); image != nil && image.Architecture == g.architecture {
			return image
		}
	}

	return nil
}
