package nft

import (
	"slices"
	"strings"

	"github.com/google/nftables/userdata"
	"github.com/mdlayher/netlink"

	"github.com/docker/libnetwork/internal/kernel/nftrules"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file keeps our tables compatible with saved rulesets. Operators save the whole ruleset with "nft list ruleset"
// and load it at boot. If the nft program rejected a single line of ours, none of the operator's rules would load.

// sealType is the type of an attribute that we add to the user data of our rules. The nft program neither shows nor
// keeps it, so its absence reveals a table that was reloaded from a saved ruleset. Such a table is out of date, and may
// have compiled to different rules.
const sealType userdata.Type = 0xd0

// reloaded reports whether the kernel's table was loaded from a saved ruleset, or created by an older version. In both
// cases its rules lack the sealType attribute.
func (l layout) reloaded(socket *netlink.Conn) (bool, error) {
	rules, err := nftrules.List(socket, byte(l.table.Family), l.table.Name, l.chains[0].name)
	return slices.ContainsFunc(rules, func(r nftrules.Rule) bool { return userdata.Get(r.UserData, sealType) == nil }), err
}

const (
	// loadableComment is the longest comment that the nft program loads, in bytes.
	loadableComment = 128
	// shortened marks a truncated owner tag, such as "endpoint/ID", in a set element's comment. A tag is truncated if
	// the comment would otherwise be too long. The cut-off part is stored at the end of the comment, after a zero byte
	// at which the nft program stops reading.
	shortened = "~"
)

// loadable reports whether the nft program can load a ruleset that contains this comment. The comment must be short
// enough, and have no double quote, which nft cannot escape.
func loadable(comment string) bool {
	return len(comment) <= loadableComment && !strings.Contains(comment, `"`)
}

// comment returns the comment to store with the nftables set elements that implement firewall rule e. The comment has
// the form "owner: intent". parseComment converts the comment back to the rule.
func (e entry) comment() string {
	text := ": " + e.intent.String()
	if len(e.owner)+len(text) <= loadableComment {
		return e.owner + text
	}
	shown := max(loadableComment-len(text)-len(shortened), 0)
	return e.owner[:shown] + shortened + text + "\x00" + e.owner[shown:]
}

// parseComment recovers a firewall rule and its owner from a set element's comment. It returns false for an element
// that ends an interval, and for another program's element. It also returns false if part of the owner's name was lost
// when a saved ruleset was reloaded.
func parseComment(comment string) (e entry, ok bool) {
	visible, rest, complete := strings.Cut(comment, "\x00")
	owner, text, _ := strings.Cut(visible, ": ")
	owner, cut := strings.CutSuffix(owner, shortened)
	intent, err := netstate.ParseIntent(text)
	return entry{owner + rest, intent}, err == nil && cut == complete
}
