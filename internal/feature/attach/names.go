package attach

import (
	"fmt"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// checkFilteredLinks rejects link names that nft's syntax cannot express. One such name in our rules would keep nft
// from loading a saved ruleset at all, including the operator's own rules. Only new networks are checked. An existing
// network with such a name keeps working, and "dnet doctor" reports it.
func checkFilteredLinks(parts []netstate.Part) error {
	for _, p := range parts {
		for _, i := range p.Intents {
			if names := i.UnsavableLinks(); len(names) > 0 {
				return cnm.E("", cnm.Invalid, fmt.Errorf("link %q: nft cannot load a saved ruleset with a name that contains '\"' or ends in '*'; choose another name", names[0]))
			}
		}
	}
	return nil
}
