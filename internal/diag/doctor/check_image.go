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
		if !image.Distrusted && !image.Known { // Compose sets these on the container too
			keys = slices.DeleteFunc(keys, func(key string) bool { return strings.HasPrefix(key, "com.docker.compose.") })
		}
		rights := cnm.ImageRightsOf(v, sb, keys)
		if len(rights) == 0 {
			continue
		}

		name, policy, label := sb.Called(), rights[0].Policy, rights[0].Labels
		switch {
		case image.Known && image.Distrusted:
			out = append(out, inform(fix, "container %q: policy %q grants it nothing, because it has the label %q from its image", name, policy, label))
		case image.Distrusted:
			out = append(out, warn("re-create the container", "container %q: policy %q grants it nothing, because its image cannot be read and may have set the label %q", name, policy, label))
		case image.Known && image.Kept:
			out = append(out, warn(fix, "container %q: gains rights from policy %q by the label %q, which its image has; "+cnm.ImageRightsWillEnd, name, policy, label))
		case image.Known:
			out = append(out, warn(fix+"; for untrusted images, remove the setting distrustimagelabels = false", "container %q: gains rights from policy %q by the label %q, which its image has", name, policy, label))
		default:
			out = append(out, inform("", "container %q: gains rights from policy %q by the label %q; its image cannot be read, and may have set it", name, policy, label))
		}
	}
	return out
}
