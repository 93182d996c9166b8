package attach

import (
	"fmt"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// checkFilteredLinks refuses link names that would make a saved ruleset unloadable, with the operator's own rules in it: nft has no
// escape for a double quote, and reads a final asterisk as a wildcard. Only new networks are checked, so stored ones keep working.
func checkFilteredLinks(parts []netstate.Part) error {
	for _, p := range parts {
		for _, i := range p.Intents {
			for _, name := range []string{i.Link, i.From} {
				if strings.Contains(name, `"`) || strings.HasSuffix(name, "*") {
					return cnm.E("", cnm.Invalid, fmt.Errorf("link %q: nft cannot load a saved ruleset with a name that contains '\"' or ends in '*'; choose another name", name))
				}
			}
		}
	}
	return nil
}
