package doctor

import (
	"slices"
)

// checkSavedRuleset reports networks with a link name that contains a double quote or ends in "*". Our firewall rules
// must contain the name verbatim, but nft's syntax cannot express it. As a result, nft cannot load a ruleset that was
// saved with "nft list ruleset". Such names are rejected for new networks.
func (x *examination) checkSavedRuleset() (out []complaint) {
	for _, n := range x.Records.Networks {
		var names []string
		for _, p := range x.Records.Parts(n.Owner()) {
			for _, i := range p.Intents {
				names = append(names, i.UnsavableLinks()...)
			}
		}
		slices.Sort(names)
		if len(names) == 0 || !x.Filtered {
			continue
		}
		for _, name := range slices.Compact(names) {
			out = append(out, warn(`create the network again with a link name that has no '"' and does not end in '*'; until then, save only your own tables`,
				`network %q: its link %q makes the output of "nft list ruleset" unloadable, with all other rules in it`, n.Name, name))
		}
	}
	return out
}
