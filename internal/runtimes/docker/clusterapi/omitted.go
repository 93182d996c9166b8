package clusterapi

import (
	"fmt"
	"maps"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// Omitted explains why Docker and podman containers on live hosts are missing from the API, in one sentence for each cause and host.
func (c *Catalog) Omitted(v *cnm.View) []string {
	s, found := c.current.Load(), make(map[string]bool)
	names := maps.Clone(s.hosts)
	if cluster := v.Cluster(); cluster != nil {
		for _, node := range cluster.Nodes {
			names[node.ID] = node.Name
		}
	}
	for _, n := range s.networks {
		for p := range cnm.DirectoryOf(v, n.ID).Since(cnm.Directory{}) {
			one, host := p.Is, names[p.Is.Host]
			_, shown := s.hosts[one.Host]
			switch l := one.Listing; {
			case one.Down, l == nil && !couldBeListed(cnm.RemotesOf(v, n.ID).Get(one.ID)):
			case !shown:
				found[fmt.Sprintf(`the containers of %q, which is not known to be an administrator; dockerapi = "workers" shows them`, host)] = true
			case l == nil:
				found[fmt.Sprintf("containers of %q, which shares no listing of them; set dockerapi = true there, or else run dnet doctor there", host)] = true
			case c.flaw(l) != nil:
				found[fmt.Sprintf("container %.64q of %q: %v", l.Name, host, c.flaw(l))] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// couldBeListed reports whether r, which may be nil, belongs to a Docker or podman container that has started.
func couldBeListed(r *cnm.RemoteEndpoint) bool {
	return r != nil && r.Labels[cnm.LabelRuntimeLabels] != cnm.LabelsPending && r.Labels[cnm.LabelEngineNamespace]+r.Labels[cnm.LabelPodmanName] != ""
}
