package placement

import (
	"cmp"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// optRollback is a service's option in compose.hosts, and the value of deploy.update_config.failure_action that means
// the same.
const optRollback = "rollback"

// These actions keep the project's record.
type (
	// BeginRelease notes the versions that the steps are about to roll out.
	BeginRelease struct{}
	// ConfirmRelease notes that the steps have succeeded, and has the hosts keep their images and files.
	ConfirmRelease struct{}
	// ForgetVersions deletes the recorded versions and their tags. With WithImages, an image goes with its last tag.
	ForgetVersions struct{ WithImages bool }
	// CopyPinned gives a host another's kept copy of a mount, if it has not run that version itself.
	CopyPinned struct {
		// SourceID is the ID of the host that has the copy.
		Host, SourceID string
		// Root is the mount's usual source. From and To are the paths of the copies.
		Root, From, To string
	}
)

// Describe implements Action.
func (BeginRelease) Describe() (string, []string) { return "", nil }

// Describe implements Action.
func (ConfirmRelease) Describe() (string, []string) { return "", nil }

// Describe implements Action.
func (a CopyPinned) Describe() (string, []string) {
	return a.Host, phrase("get the earlier version of %s", shellcmd.Word(a.Root))
}

// Describe implements Action.
func (ForgetVersions) Describe() (string, []string) {
	return "", phrase("delete the record of versions for rollback")
}

// Rollback has what a placement needs to know if its project has earlier versions of some services.
type Rollback struct {
	// Services are those that go back.
	Services []string
	// Untouched has the replicas that get no step, such as those that the newer version has not reached.
	Untouched map[Replica]bool
	// Mounts has the mounts of kept files that each replica's override adds.
	Mounts map[Replica][]types.ServiceVolumeConfig
	Copies []Action
	// Versions has the versions that the services get, by their kept tags.
	Versions map[string]*versions.Version
}

// AddPinnedMount makes a rolled-back replica mount pinned, the host's saved copy of the earlier files, at the target of
// m. The copy omits data and secrets (its Holes), so those are mounted on top from their usual paths.
func (r *Rollback) AddPinnedMount(replica Replica, m versions.Mount, pinned mounted.PinnedCopy) {
	bind := func(source, target string) {
		r.Mounts[replica] = append(r.Mounts[replica], types.ServiceVolumeConfig{
			Type:     types.VolumeTypeBind,
			Source:   source,
			Target:   target,
			ReadOnly: true,
			Bind:     &types.ServiceVolumeBind{SELinux: m.SELinux},
		})
	}

	bind(pinned.Path, m.Target)
	for _, hole := range pinned.Holes {
		bind(filepath.Join(m.Root, hole), path.Join(m.Target, hole))
	}
}

// addPinnedMounts adds a rollback's mounts to the override of a service, unless it has its own at the same targets.
func (p *Placement) addPinnedMounts(out serviceOverride, replica Replica) serviceOverride {
	if p.Rollback == nil || len(p.Rollback.Mounts[replica]) == 0 {
		return out
	}

	declared := p.services[replica.Service].Volumes
	volumes := filter(p.Rollback.Mounts[replica], func(pinned types.ServiceVolumeConfig) bool {
		return !slices.ContainsFunc(declared, func(v types.ServiceVolumeConfig) bool {
			return path.Clean(v.Target) == pinned.Target
		})
	})
	if p.hasServiceOption(replica.Service, optDockerAPI) { // out.Volumes has these mounts, and is replaced below
		volumes = append(volumes, dockerAPIMounts(declared)...)
	}
	out.Volumes = &added[[]types.ServiceVolumeConfig]{value: volumes}

	return out
}

// withoutUntouched removes the replicas that a rollback leaves alone from steps.
func (p *Placement) withoutUntouched(steps []Step) []Step {
	if p.Rollback == nil {
		return steps
	}

	for i, step := range steps {
		steps[i].Services = filter(step.Services, func(name string) bool {
			return !p.Rollback.Untouched[Replica{Host: step.Host, Service: name}]
		})
	}

	return steps
}

// IncludeSharers returns a rollback's services and the active ones that share a namespace or volumes with them. Compose
// must recreate those too, or they would lose their network. It updates r.Untouched, so that a sharer gets a step on
// each host where its owner does.
func (p *Placement) IncludeSharers(r *Rollback, services []string) []string {
	services = slices.Clone(services)

	for i := 0; i < len(services); i++ { // the list grows while it is read
		for _, sharer := range p.sharersOf(services[i]) {
			if slices.Contains(services, sharer) {
				continue
			}

			// This sharer is not rolled back itself, so only its owners can give it a step.
			services = append(services, sharer)
			for _, host := range p.hostsByService[sharer] {
				r.Untouched[Replica{Host: host, Service: sharer}] = true
			}
		}
	}

	for _, owner := range services {
		p.passStepsToSharers(r, owner)
	}
	return services
}

// passStepsToSharers gives a service's sharers a step on each host where the service gets one, and does the same for
// their own sharers.
func (p *Placement) passStepsToSharers(r *Rollback, owner string) {
	for _, sharer := range p.sharersOf(owner) {
		for _, host := range p.hostsByService[sharer] {
			replica := Replica{Host: host, Service: sharer}
			ownerGetsStep := !r.Untouched[Replica{Host: host, Service: owner}]
			if ownerGetsStep && r.Untouched[replica] {
				delete(r.Untouched, replica)
				p.passStepsToSharers(r, sharer)
			}
		}
	}
}

// sharersOf returns the active services that share a namespace or the volumes of the given service.
func (p *Placement) sharersOf(owner string) []string {
	return filter(sortedKeys(p.project.Services), func(name string) bool {
		return slices.Contains(sharedServicesOf(p.services[name]), owner)
	})
}

// HasPartners reports whether a service shares another's namespace or volumes.
func (p *Placement) HasPartners(service string) bool {
	return len(sharedServicesOf(p.services[service])) > 0
}

// RollsBack reports whether a service asks to go back after a failed update.
func (p *Placement) RollsBack(service string) bool {
	d := p.services[service].Deploy
	inFile := d != nil && d.UpdateConfig != nil && d.UpdateConfig.FailureAction == optRollback

	return inFile || p.hasServiceOption(service, optRollback)
}

// UnversionedPaths returns the paths that never go back: the project's data and its secrets.
func (p *Placement) UnversionedPaths() []string {
	paths := p.writablePaths()
	for _, name := range sortedKeys(p.project.Secrets) {
		if file := p.project.Secrets[name].File; file != "" {
			paths = append(paths, filepath.Clean(file))
		}
	}

	return paths
}

// TraitsOf returns the facts about a service on which a rollback depends. files describes the local host's mounts, and
// may be nil.
func (p *Placement) TraitsOf(service string, files *mounted.Report) versions.Traits {
	s := p.services[service]
	traits := versions.Traits{IsJob: p.IsJob(service), Writable: slices.Clone(s.VolumesFrom)}

	for _, v := range filter(s.Volumes, holdsData) {
		d := p.dataLocationOf(v)
		source := cmp.Or(d.path, d.volume) // empty for an anonymous volume

		// The entry is SOURCE:TARGET, or only TARGET.
		traits.Writable = append(traits.Writable, strings.TrimPrefix(source+":"+path.Clean(v.Target), ":"))
	}
	traits.HasData = len(traits.Writable) > 0

	for _, port := range s.Ports {
		traits.Ports = append(traits.Ports, versions.Port{
			Address:   port.HostIP,
			Published: port.Published,
			Protocol:  cmp.Or(port.Protocol, "tcp"),
		})
	}

	if files != nil {
		traits.Mounts = p.findVersionedMounts(s, files)
	}

	return traits
}

// findVersionedMounts returns the read-only mounts of a service of which a copy can be kept.
func (p *Placement) findVersionedMounts(s types.ServiceConfig, files *mounted.Report) []versions.Mount {
	watched := p.WatchedMounts(s.Name)
	unversioned := p.UnversionedPaths()

	var mounts []versions.Mount
	addIfVersioned := func(m versions.Mount) {
		m.Sum = files.Trees[m.Root].Checksum(m.Root, unversioned) // "" if it is missing or not fully readable
		if m.Sum != "" && slices.Contains(watched, m.Root) && !belowAny(m.Root, unversioned) {
			mounts = append(mounts, m)
		}
	}

	for _, v := range s.Volumes {
		bind := cmp.Or(v.Bind, &types.ServiceVolumeBind{})
		addIfVersioned(versions.Mount{Root: p.sourcePath(v), Target: path.Clean(v.Target), SELinux: bind.SELinux})
	}
	for _, config := range s.Configs {
		root := filepath.Clean(p.project.Configs[config.Source].File)
		addIfVersioned(versions.Mount{Root: root, Target: versions.ConfigTarget(config.Source, config.Target)})
	}

	return mounts
}

// PolicyLabels returns the keys of the labels by which the cluster's and the file's policies select containers.
func PolicyLabels(s Survey, r Request) []string {
	var rules []httpapi.PolicyRule
	for _, policy := range s.Cluster.Policies {
		rules = append(rules, policy.PolicyRule)
	}
	for _, policies := range r.Policies {
		for _, policy := range policies {
			rules = append(rules, httpapi.PolicyRule(policy))
		}
	}

	var keys []string
	for _, rule := range rules {
		egress := cmp.Or(rule.Egress, &httpapi.EgressRule{})
		keys = slices.Concat(keys, sortedKeys(rule.To), sortedKeys(egress.For))

		peers := strings.Join(slices.Concat(rule.From, egress.Allow), ",")
		for term := range strings.SplitSeq(peers, ",") {
			if key, _, isLabel := strings.Cut(term, "="); isLabel {
				keys = append(keys, strings.TrimSpace(key))
			}
		}
	}

	return keys
}

// rolledBackTo returns the time of the version to which a service is rolled back, or "".
func (p *planner) rolledBackTo(service string) string {
	for _, h := range p.listedHosts() {
		for _, container := range p.containersOf(h, service) {
			if deployed := container.Labels[versions.LabelRolledBack]; deployed != "" {
				return deployed
			}
		}
	}

	return ""
}

func (p *planner) noteRollback(service string) {
	if deployed := p.rolledBackTo(service); deployed != "" {
		p.note("service %q is rolled back to its version of %s; the next up deploys the project's files again",
			service, deployed)
	}
}

// freezeRolledBackFiles freezes the paths that the containers of rolled-back services mount, so that a
// command other than "up" copies no files there. Otherwise a replica that the failed update never reached would get the
// files of that update.
func (p *planner) freezeRolledBackFiles() {
	for _, service := range p.All() {
		if p.rolledBackTo(service) == "" {
			continue
		}

		for _, h := range p.reachableHostsOf(service) {
			// MountSources reads all of a host's containers, so give it a host with only this service's.
			onlyThisService := Facts{Containers: p.containersOf(h, service), Volumes: h.Volumes}
			inUse := intersect(p.WatchedMounts(service), onlyThisService.MountSources())
			frozen := filter(inUse, func(path string) bool {
				return !slices.Contains(p.UnversionedPaths(), path) // secrets are never rolled back
			})
			p.files.frozenPaths[h.Name] = append(p.files.frozenPaths[h.Name], frozen...)
		}
	}
}
