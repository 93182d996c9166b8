package override

import (
	"slices"
	"strconv"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/util/release"
)

// A service with NET_ADMIN may route for others, as on Docker's bridge. Its source check is therefore off, unless policies need it.

// sourceCheckRelease is the first version of dnet whose overlay networks support cnm.OptSourceCheck.
const sourceCheckRelease = "0.12.0"

// findSourceChecks returns the value of LabelSourceCheck on each replica's containers.
func findSourceChecks(p *project.Project, s survey.Survey) map[project.Replica]string {
	labels := map[project.Replica]string{}
	for _, h := range s.ListedHosts() {
		for _, c := range h.Containers {
			replica := project.Replica{Host: h.Name, Service: c.Service(p.Name)}
			labels[replica] = max(labels[replica], c.Labels[project.LabelSourceCheck])
		}
	}

	return labels
}

// WithSourceChecks returns the overrides with the source check turned on or off for each service. policies are the Compose file's, by
// network. A container without LabelSourceCheck is not recreated just to add that label.
func (o Set) WithSourceChecks(s survey.Survey, policies map[string]map[string]httpapi.DeclaredPolicy, isRecreated func(service string) bool) *Set {
	hasPolicies := func(key string) bool {
		name := o.Overlays[key]
		return len(policies[name]) > 0 || slices.ContainsFunc(s.Cluster.Policies, func(p httpapi.Policy) bool { return p.Network == name })
	}

	chosen := map[project.Replica]string{}
	for _, h := range s.ListedHosts() {
		for name, service := range o.project.Services {
			replica, keys := project.Replica{Host: h.Name, Service: name}, lists.SortedKeys(service.Networks)
			if !project.ManagesNetwork(service) || release.IsKnownBefore(h.Version, sourceCheckRelease) || !slices.ContainsFunc(keys, o.isOwnOverlay) {
				continue
			}

			stays := o.sourceChecks[replica] == "" && !isRecreated(name) && slices.ContainsFunc(h.ContainersOf(o.project, name), func(c survey.Container) bool {
				return o.CompareSettings(h, name, c) != survey.Differs && !o.HasOldMounts(h, name, c)
			})
			if !stays {
				chosen[replica] = strconv.FormatBool(slices.ContainsFunc(keys, hasPolicies))
			}
		}
	}

	o.sourceChecks = chosen

	return &o
}

func (o *Set) isOwnOverlay(key string) bool {
	return o.project.DeclaredOverlays[key] != "" && !bool(o.project.Model.Networks[key].External)
}
