package doctor

import (
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// imageRights reports containers that match a policy's allow rule only through a label that may come from the
// container's image, rather than from the user.
func imageRights(v *cnm.View) (out []complaint) {
	const fix = "select the container by a label that its image does not have"
	for _, sb := range v.Sandboxes() {
		image := sb.Runtime.Image
		keys := image.Keys
		if !image.Known {
			keys = slices.Sorted(maps.Keys(sb.Runtime.Labels))
		}
		if !image.Distrusted { // ignore the labels that Compose itself adds to the images that it builds
			keys = slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return strings.HasPrefix(key, "com.docker.compose.") })
		}
		policy, selector := gainedBy(v, sb, keys)
		if policy == "" {
			continue
		}
		selector = maps.Clone(selector)
		maps.DeleteFunc(selector, func(key, _ string) bool { return !slices.Contains(keys, key) })
		name, label := sb.Called(), cnm.FormatSelector(selector)
		switch {
		case image.Known && image.Distrusted:
			out = append(out, inform(fix, "container %q: policy %q grants it nothing, because it has the label %q from its image", name, policy, label))
		case image.Distrusted:
			out = append(out, warn("re-create the container", "container %q: policy %q grants it nothing, because its image cannot be read and may have set the label %q", name, policy, label))
		case image.Known:
			out = append(out, warn(fix+"; for untrusted images, set distrustimagelabels", "container %q: gains rights from policy %q by the label %q, which its image has", name, policy, label))
		default:
			out = append(out, inform("", "container %q: gains rights from policy %q by the label %q; its image cannot be read, and may have set it", name, policy, label))
		}
	}
	return out
}

// gainedBy finds a policy that allows traffic for a container only because of the container's image labels. The keys
// parameter names those labels. gainedBy returns the policy's title and label selector. The title is empty if there is
// no such policy.
func gainedBy(v *cnm.View, sb *cnm.Sandbox, keys []string) (policy string, selector map[string]string) {
	if len(keys) == 0 {
		return "", nil
	}
	with, without := *sb, *sb
	with.Runtime.Image, without.Runtime.Image = cnm.ImageLabels{}, cnm.ImageLabels{Known: true, Keys: keys, Distrusted: true}
	strict := cnm.EgressOf(v, &without)
	if wide := cnm.EgressOf(v, &with); !wide.Audit && !strict.Pending {
		for _, p := range wide.Policies {
			if !slices.Contains(strict.Policies, p) {
				return p.Title(), p.To
			}
		}
	}
	for _, ep := range v.Members(sb.ID) {
		n := v.Network(ep.NetworkID)
		if n == nil {
			continue
		}
		all, trusted := cnm.LabelsOf(ep, &with), cnm.LabelsOf(ep, &without)
		for i := range n.Policies {
			p := &n.Policies[i]
			if p.Egress == nil && cnm.Selected(p.To, all) && !cnm.AppliesTo(n, p, trusted) {
				return p.Name + "." + n.Name, p.To
			}
			for _, peer := range p.PeerSelectors() {
				if cnm.Selected(peer, all) && !cnm.Selected(peer, trusted) {
					return p.Name + "." + n.Name, peer
				}
			}
		}
	}
	return "", nil
}
