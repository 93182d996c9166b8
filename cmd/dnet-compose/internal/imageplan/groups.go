package imageplan

import (
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/containerd/platforms"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// imageGroup is the services that get the same image under a name, on hosts of one architecture.
type imageGroup struct {
	// name is spelled as in the Compose file, and tag is its normalized form.
	name, tag    string
	architecture string
	// hasPlatform is true if a service names its platform.
	hasPlatform bool
	// builder is the service that builds the image, or nil.
	builder *types.ServiceConfig
	// members includes the services that the command leaves out, because they share the tag.
	members []imageMember
	// hosts are those that need the image for this command.
	hosts []*survey.Facts
	// protected has the current image of each service that has data and a pulled image.
	protected map[string]*candidate
}

// imageMember is a use of an image on one host.
type imageMember struct {
	images.Use
	host *survey.Facts
	// selected is true if the command acts on the service.
	selected bool
}

// runsImage reports whether the service runs the image, rather than mounting it.
func (m imageMember) runsImage() bool { return m.Mount == "" }

// addMember adds a use of the image. Its host joins g.hosts if the command acts on the service.
func (g *imageGroup) addMember(m imageMember) {
	g.members = append(g.members, m)
	if m.selected && !slices.Contains(g.hosts, m.host) {
		g.hosts = append(g.hosts, m.host)
	}
}

// withMembers returns a copy of the group that has only the given members, and no protected services yet.
func (g *imageGroup) withMembers(members []imageMember) *imageGroup {
	part := *g
	part.members = nil
	part.hosts = nil
	part.protected = map[string]*candidate{}

	for _, m := range members {
		part.addMember(m)
	}

	return &part
}

func (g *imageGroup) selectedMembers() []imageMember {
	return lists.Filter(g.members, func(m imageMember) bool { return m.selected })
}

func (g *imageGroup) hasService(service string) bool {
	return slices.ContainsFunc(g.members, func(m imageMember) bool { return m.Service == service })
}

// fits reports whether an image of a host suits the group. Unless a service names its platform, a host runs the image
// that it has, with an emulator if need be.
func (g *imageGroup) fits(h *survey.Facts, image *images.Image) bool {
	return image.Architecture == g.architecture || (!g.hasPlatform && slices.Contains(g.hosts, h))
}

// taggedOn returns the image that a host has under the group's name, or nil if it has none that fits.
func (g *imageGroup) taggedOn(h *survey.Facts) *images.Image {
	if image := h.Images.Find(g.tag); image != nil && g.fits(h, image) {
		return image
	}

	return nil
}

// groupImages returns one group for each name and architecture that some services need.
func (p *Planner) groupImages(services []string) []*imageGroup {
	others := lists.Filter(p.project.All(), func(name string) bool { return !slices.Contains(services, name) })

	// The given services come first, and create the groups. The others only join a group whose tag they share.
	var groups []*imageGroup
	for _, use := range p.project.ImageUses(slices.Concat(services, others)) {
		tag := images.Normalize(use.Name)
		selected := slices.Contains(services, use.Service)

		for _, h := range p.HostsOf(p.project, use.Service) {
			architecture, err := p.architectureOf(use.Service, h)
			if err != nil && selected {
				p.Refuse("service %q: platform: %v", use.Service, err)
			}

			i := slices.IndexFunc(groups, func(g *imageGroup) bool {
				return g.tag == tag && g.architecture == architecture
			})
			if i < 0 && !selected {
				continue
			}
			if i < 0 {
				i = len(groups)
				builder := p.findBuilder(tag, services)
				groups = append(groups, &imageGroup{
					name:         use.Name,
					tag:          tag,
					architecture: architecture,
					builder:      builder,
				})
			}

			groups[i].hasPlatform = groups[i].hasPlatform || p.project.PlatformOf(use.Service) != ""
			groups[i].addMember(imageMember{Use: use.Use, host: h, selected: selected})
		}
	}

	return groups
}

// architectureOf returns the architecture of a service on a host, under the name that Docker reports.
func (p *Planner) architectureOf(service string, h *survey.Facts) (string, error) {
	text := p.project.PlatformOf(service)
	if text == "" {
		return h.Architecture, nil
	}

	platform, err := platforms.Parse(text)

	return platform.Architecture, err
}

// findBuilder returns the service that builds an image, or nil. It need not be one that the command starts.
func (p *Planner) findBuilder(tag string, services []string) *types.ServiceConfig {
	for _, name := range slices.Concat(services, lists.SortedKeys(p.project.Model.Services)) {
		if s := p.project.Services[name]; s.Build != nil && images.Normalize(p.project.ImageOf(name)) == tag {
			return &s
		}
	}

	return nil
}

// splitOffProtected divides a group so that each protected service (one with data and a pulled image) can keep its
// image while other hosts get another under the same tag. Services that share a host with it stay in its part, and the
// rest form the last part. Parts that the command does not act on are dropped.
func (p *Planner) splitOffProtected(g *imageGroup) []*imageGroup {
	var parts []*imageGroup
	var rest []imageMember

	for _, members := range partitionTiedMembers(g.members) {
		part := g.withMembers(members)
		for _, m := range members {
			// A mounted image writes no data. A service with replicas is a member once for each host.
			if !m.runsImage() || part.protected[m.Service] != nil {
				continue
			}
			if current := p.findProtectedImage(part, m.Service); current != nil {
				part.protected[m.Service] = current
			}
		}

		if len(part.protected) > 0 {
			parts = append(parts, part)
		} else {
			rest = append(rest, members...)
		}
	}
	parts = append(parts, g.withMembers(rest))

	return lists.Filter(parts, func(part *imageGroup) bool { return len(part.hosts) > 0 })
}

// partitionTiedMembers returns the sets of members that cannot have different images: a host has only one under a name,
// and all replicas of a service run the same.
func partitionTiedMembers(members []imageMember) [][]imageMember {
	var sets [][]imageMember
	for len(members) > 0 {
		set := []imageMember{members[0]}
		members = members[1:]

		// The set grows while it is read, until no remaining member is tied to it.
		for i := 0; i < len(set); i++ {
			isTied := func(m imageMember) bool { return m.host == set[i].host || m.Service == set[i].Service }
			set = append(set, lists.Filter(members, isTied)...)
			members = lists.Filter(members, func(m imageMember) bool { return !isTied(m) })
		}
		sets = append(sets, set)
	}

	return sets
}
