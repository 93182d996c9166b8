package diag

import "slices"

// checkSavedRuleset reports networks whose link names make the output of "nft list ruleset" impossible to load again.
// Our rules must contain such a name verbatim, but nft has no syntax for it. New networks cannot have these names.
func (x *examination) checkSavedRuleset() (out []complaint) {
	for _, n := range x.records.Networks {
		var names []string
		for _, p := range x.records.Parts(n.Owner()) {
			for _, i := range p.Intents {
				names = append(names, i.UnsavableLinks()...)
			}
		}
		if slices.Sort(names); len(names) == 0 || !x.filtered {
			continue
		}
		for _, name := range slices.Compact(names) {
			out = append(out, warn(`create the network again with a link name that has no '"' and does not end in '*'; until then, save only your own tables`,
				`network %q: its link %q makes the output of "nft list ruleset" unloadable, with all other rules in it`, n.Name, name))
		}
	}
	return out
}
