package placement

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
)

// imagePlan collects the actions for images, so that each host has one pull and one build.
type imagePlan struct {
	*planner
	// These have services, by host.
	pulls, optionalPulls, builds, fallbackBuilds map[string][]string
	// later has the actions that follow the pulls and builds.
	later []Action
}

// planImages plans to give the hosts of some services their images.
func (p *planner) planImages(services []string) {
	plan := imagePlan{
		planner:        p,
		pulls:          map[string][]string{},
		optionalPulls:  map[string][]string{},
		builds:         map[string][]string{},
		fallbackBuilds: map[string][]string{},
	}

	for _, g := range p.groupImages(services) {
		if images.IsImmutable(g.name) || images.IsKept(g.name) {
			plan.planFixedImage(g)
			continue
		}

		var sibling *candidate
		for _, part := range p.splitOffProtected(g) {
			sibling = plan.planGroup(part, sibling)
		}
	}

	for _, host := range sortedKeys(plan.pulls) {
		p.addActions(Pull{Host: host, Services: plan.pulls[host]})
	}
	for _, host := range sortedKeys(plan.optionalPulls) {
		p.addActions(Pull{Host: host, Services: plan.optionalPulls[host], Optional: true})
	}
	for _, host := range sortedKeys(plan.builds) {
		p.addActions(Build{Host: host, Services: plan.builds[host]})
	}
	for _, host := range sortedKeys(plan.fallbackBuilds) {
		p.addActions(Build{Host: host, Services: plan.fallbackBuilds[host], IfMissing: true})
	}
	p.addActions(plan.later...)
}

// pullOrBuild says how to get a new image. If both fields are set, the build runs only if the pull fails.
type pullOrBuild struct{ pull, build bool }

func (m pullOrBuild) isEmpty() bool { return !m.pull && !m.build }

// findPullOrBuild returns the means that the flags and the pull policy allow, and those that they demand.
func (p *imagePlan) findPullOrBuild(g *imageGroup) (allowed, demanded pullOrBuild) {
	policy := p.pullPolicy(g)

	// Without the key "image", Compose derives the name from the service, and no registry has it.
	isNamed := g.builder == nil || g.builder.Image != ""
	allowed.pull = isNamed && policy != types.PullPolicyNever && policy != types.PullPolicyBuild
	allowed.build = g.builder != nil && !p.NoBuild

	if allowed.build && (p.Request.Build || policy == types.PullPolicyBuild) {
		demanded.build = true
	} else if allowed.pull && policy == types.PullPolicyAlways {
		demanded = allowed
	}

	return allowed, demanded
}

// pullPolicy returns the policy of the group's builder or first service, or "always" if any service asks for a pull.
// A periodic policy, such as "daily", does so once its interval has passed.
func (p *imagePlan) pullPolicy(g *imageGroup) string {
	var policies []string
	for _, m := range g.selectedMembers() {
		service := p.services[m.Service]
		if g.builder != nil {
			service = *g.builder
		} else if m.Mount != "" { // Compose pulls a mounted image only if it is missing
			continue
		}

		service.PullPolicy = cmp.Or(p.Pull, service.PullPolicy)
		policy, interval, _ := service.GetPullPolicy() // Compose reports a bad interval
		if policy == types.PullPolicyAlways || (policy == types.PullPolicyRefresh && !p.isPulledSince(g, p.Now.Add(-interval))) {
			return types.PullPolicyAlways
		}
		policies = append(policies, policy)
	}

	if len(policies) > 0 {
		return policies[0]
	}
	if p.Pull == types.PullPolicyNever {
		return p.Pull
	}

	return types.PullPolicyMissing
}

// isPulledSince reports whether a host of the group has got its image after some time. Compose goes by the image's last
// tag, but each release adds a tag for its rollback. Each pull renews the choice of the image, so that counts too.
func (p *imagePlan) isPulledSince(g *imageGroup, since time.Time) bool {
	return slices.ContainsFunc(g.hosts, func(h *Facts) bool {
		image := g.taggedOn(h)
		if image == nil || image.Metadata.LastTagTime.Before(since) {
			return false
		}

		current := p.historyOf(g).currentOn(h)
		return current == nil || current.Image != image.Fingerprint() || !current.chosenAt.Before(since)
	})
}

// planGroup plans the image of a group. It returns that image, unless a pull or a build decides.
func (p *imagePlan) planGroup(g *imageGroup, sibling *candidate) *candidate {
	allowed, demanded := p.findPullOrBuild(g)
	if demanded.isEmpty() && allowed.build && p.isRebuiltHere(g) {
		demanded.build = true
	}
	if !demanded.isEmpty() {
		p.planNewImage(g, demanded)
		return nil
	}

	var chosen *candidate
	if len(g.protected) > 0 {
		chosen = p.chooseProtectedImage(g)
	} else if chosen = p.chooseImage(g, sibling); chosen == nil {
		p.planNewImage(g, allowed)
	}

	if chosen != nil {
		p.planDelivery(g, chosen, allowed.pull && g.builder == nil)
		p.warnOfArchitecture(g)
	}

	return chosen
}

// isRebuiltHere reports whether the user has rebuilt the image on this host, but for another architecture.
func (p *imagePlan) isRebuiltHere(g *imageGroup) bool {
	here := p.localHost()
	if here == nil || g.taggedOn(here) != nil {
		return false
	}

	history := p.historyOf(g)
	latest := history.findLatest(p.decidingHosts(g))

	return latest != nil && history.userMovedTag(here, latest)
}

func (p *imagePlan) warnOfArchitecture(g *imageGroup) {
	here := p.localHost()
	if here == nil || g.builder != nil || g.taggedOn(here) != nil {
		return
	}

	ours := here.Images.Find(g.tag)
	theirs := g.taggedOn(g.hosts[0])
	if ours == nil || theirs == nil || slices.Contains(ours.RepoDigests, theirs.DigestIn(g.tag)) {
		return
	}

	p.warn("%s has the architecture %s, so it keeps its own image %s, which may be another version; to update it, run: %s",
		g.hosts[0].Name, g.architecture, g.name, p.Command("up", "--pull", "always"))
}

// findPullOrBuildHost returns the host that pulls or builds for a group, or nil if each host must do that for itself.
func (p *imagePlan) findPullOrBuildHost(g *imageGroup) *Facts {
	here := p.localHost()
	fits := here != nil && (here.Architecture == g.architecture || g.hasPlatform)
	trusted := filter(g.hosts, p.isTrusted)

	switch {
	case fits && (g.builder != nil || slices.Contains(g.hosts, here)):
		return here
	case len(trusted) > 0:
		return trusted[0]
	case fits && len(g.hosts) > 1:
		return here
	default:
		return nil
	}
}

// planNewImage plans to pull or build an image, once if possible, and to give it to the group's hosts.
func (p *imagePlan) planNewImage(g *imageGroup, means pullOrBuild) {
	if means.isEmpty() {
		p.refuse("image %s of service %q is on no host that may pass it on, and may be neither pulled nor built; "+
			"load it on this host", g.name, g.selectedMembers()[0].Service)
		return
	}

	for _, h := range g.hosts {
		p.skipsComposeDryRun[h.Name] = p.skipsComposeDryRun[h.Name] || g.taggedOn(h) == nil
	}

	maker := p.findPullOrBuildHost(g)
	if maker == nil && means.build && len(g.hosts) > 1 {
		p.warn("image %s: its %s hosts are all workers, so each builds its own, and they may differ", g.name, g.architecture)
		p.builtOnEachHost = append(p.builtOnEachHost, g.tag)
	}
	if maker == nil {
		for _, h := range g.hosts {
			p.planPullOrBuild(g, h, means)
			p.later = append(p.later, p.provideFromTag(g, h, []*Facts{h}))
		}
		return
	}

	p.planPullOrBuild(g, maker, means)
	provide := p.provideFromTag(g, maker, g.hosts)
	provide.ByDigest = !means.build
	p.later = append(p.later, provide)
}

func (p *imagePlan) planPullOrBuild(g *imageGroup, h *Facts, means pullOrBuild) {
	add := func(into map[string][]string, service string) {
		if !slices.Contains(into[h.Name], service) {
			into[h.Name] = append(into[h.Name], service)
		}
	}
	runners := filter(g.selectedMembers(), func(m imageMember) bool { return m.Mount == "" })

	switch {
	case means.pull && means.build:
		add(p.optionalPulls, g.builder.Name)
		add(p.fallbackBuilds, g.builder.Name)
	case means.build:
		add(p.builds, g.builder.Name)
	case len(runners) > 0:
		add(p.pulls, runners[0].Service)
	default:
		p.later = append(p.later, PullMounted{Host: h.Name, Image: g.name, Architecture: g.architecture})
	}
}

// planFixedImage plans a name that leaves no choice: a digest, or the tag of a rollback.
func (p *imagePlan) planFixedImage(g *imageGroup) {
	allowed, demanded := p.findPullOrBuild(g)
	sources := filter(p.decidingHosts(g), func(h *Facts) bool { return g.taggedOn(h) != nil })

	for _, h := range g.hosts {
		isMissing := g.taggedOn(h) == nil
		p.skipsComposeDryRun[h.Name] = p.skipsComposeDryRun[h.Name] || isMissing

		switch {
		case !demanded.isEmpty():
			p.planPullOrBuild(g, h, demanded)
		case isMissing && len(sources) > 0 && !images.HasDigest(g.name): // a digest does not survive save and load
			provide := p.provideFromTag(g, sources[0], []*Facts{h})
			provide.Version = g.tagCandidate(sources[0]).Version
			provide.Choices = nil
			p.later = append(p.later, provide)
		case isMissing && !allowed.isEmpty():
			p.planPullOrBuild(g, h, allowed)
		case isMissing:
			p.refuse("%s lacks image %s of service %q, and may not pull it", h.Name, g.name, g.selectedMembers()[0].Service)
		}
	}
}

// provideFromTag returns the action that gives hosts whatever image another has under the group's name by then.
func (p *planner) provideFromTag(g *imageGroup, from *Facts, hosts []*Facts) ProvideImage {
	provide := ProvideImage{
		Name:         g.name,
		Architecture: g.architecture,
		From:         from.Name,
		Time:         p.newChoiceTime(g),
		Choices:      map[string][]images.Use{},
	}

	for _, h := range hosts {
		provide.Hosts = append(provide.Hosts, h.Name)
		if h != from {
			provide.Changed = append(provide.Changed, h.Name)
		}
	}

	here := p.localHost()
	for _, m := range g.members {
		if slices.Contains(hosts, m.host) {
			provide.addUseToRecord(m.host, m.Use)
		}
		if here != nil && p.isTrusted(from) { // other hosts believe this host's record
			provide.addUseToRecord(here, m.Use)
		}
	}

	return provide
}

// planDelivery plans to give the group's hosts an image that exists already.
func (p *imagePlan) planDelivery(g *imageGroup, chosen *candidate, mayPull bool) {
	provide := p.provideFromTag(g, chosen.host, g.hosts)
	provide.Version = chosen.Version
	provide.ByDigest = mayPull && chosen.Digest != ""
	if !chosen.chosenAt.IsZero() {
		provide.Time = chosen.chosenAt
	}

	if source := p.findSourceHost(g, chosen); source != nil {
		provide.From = source.Name
	} else {
		provide.From = ""
		provide.Advice = "a service with data has run another image under this tag, which no host has any more; " +
			p.imageChoiceAdvice(g)
	}
	if provide.From == "" && !provide.ByDigest {
		p.refuse("image %s: %s", g.name, provide.Advice)
	}

	provide.Changed = nil
	for _, h := range g.hosts {
		if tagged := g.taggedOn(h); tagged == nil || tagged.Fingerprint() != chosen.Image {
			provide.Changed = append(provide.Changed, h.Name)
			p.skipsComposeDryRun[h.Name] = true
		}
	}
	p.later = append(p.later, provide)

	p.noteChoice(g, chosen, len(provide.Changed) > 0)
}

func (p *imagePlan) noteChoice(g *imageGroup, chosen *candidate, changesTags bool) {
	local := g.tagCandidate(p.localHost())
	hasOtherLocal := local != nil && local.Image != chosen.Image && !slices.Contains(g.hosts, local.host)
	if !changesTags && !hasOtherLocal {
		return
	}

	protected := sortedKeys(g.protected)
	isKept := !chosen.chosenAt.IsZero()

	text := "using that of " + chosen.host.Name
	if len(protected) > 0 && (isKept || hasOtherLocal) {
		text = fmt.Sprintf("service %q has data, so it keeps the image of %s", protected[0], chosen.host.Name)
	} else if isKept {
		text = "keeping the project's current image"
	}
	if hasOtherLocal {
		text += "; to deploy this host's, run: " + p.Command(append([]string{"up", "--local-images"}, protected...)...)
	}

	p.note("image %s: %s", g.name, text)
}
