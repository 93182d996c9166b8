package cnm

import (
	"maps"
	"slices"
)

// ImageRightsWillEnd ends the doctor's message about a container with [ImageLabels.Kept]. "dnet cluster upgrade" looks for it.
const ImageRightsWillEnd = "it loses them when it is recreated"

// ImageRight is a policy that allows traffic for a container only because of labels from the container's image.
type ImageRight struct {
	// Policy is the policy's name, as in NAME.NETWORK.
	Policy string `json:"policy"`
	// Labels has the image's labels that the policy selects, in the syntax of [ParseSelector].
	Labels string `json:"labels"`
}

// ImageRightsOf returns the rights that a container has only if some of its labels are trusted. keys names these labels.
func ImageRightsOf(v *View, sb *Sandbox, keys []string) (rights []ImageRight) {
	if len(keys) == 0 {
		return nil
	}
	add := func(policy string, selector map[string]string) {
		selector = maps.Clone(selector)
		maps.DeleteFunc(selector, func(key, _ string) bool { return !slices.Contains(keys, key) })
		rights = append(rights, ImageRight{Policy: policy, Labels: FormatSelector(selector)})
	}

	with, without := *sb, *sb
	with.Runtime.Image, without.Runtime.Image = ImageLabels{}, ImageLabels{Known: true, Keys: keys, Distrusted: true}

	strict := EgressOf(v, &without)
	if wide := EgressOf(v, &with); !wide.Audit && !strict.Pending {
		for _, p := range wide.Policies {
			if !slices.Contains(strict.Policies, p) {
				add(p.Title(), p.To)
			}
		}
	}

	for _, ep := range v.Members(sb.ID) {
		n := v.Network(ep.NetworkID)
		if n == nil {
			continue
		}

		all, trusted := LabelsOf(ep, &with), LabelsOf(ep, &without)
		for i := range n.Policies {
			p := &n.Policies[i]
			if p.Egress == nil && Selected(p.To, all) && !AppliesTo(n, p, trusted) {
				add(p.Name+"."+n.Name, p.To)
			}
			for _, peer := range p.PeerSelectors() {
				if Selected(peer, all) && !Selected(peer, trusted) {
					add(p.Name+"."+n.Name, peer)
				}
			}
		}
	}
	return rights
}

// EndingImageRights returns the rights that a container has from its image, and that its successor will lack.
func EndingImageRights(v *View, sb *Sandbox) []ImageRight {
	if !sb.Runtime.Image.Kept {
		return nil
	}
	return ImageRightsOf(v, sb, sb.Runtime.Image.Keys)
}
