package attach

import (
	"fmt"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// checkFilteredLinks rejects link names that would make a saved nftables ruleset unloadable, including the operator's
// own rules in it. Only new networks are checked, so stored networks keep working; "dnet doctor" reports them.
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
