package nft

import (
	"slices"
	"strings"

	"github.com/google/nftables/userdata"
	"github.com/mdlayher/netlink"

	"github.com/docker/libnetwork/internal/kernel/nftrules"
	"github.com/docker/libnetwork/internal/netstate"
)

// Operators save the whole ruleset with "nft list ruleset" and load it at boot. One line of ours that the nft program
// refuses would cost them all their own rules.

// sealType is an attribute in the user data of our rules that the nft program neither shows nor keeps. It tells our
// tables from reloaded copies, which are out of date and need not compile to the same rules.
const sealType userdata.Type = 0xd0

// reloaded reports whether the kernel's table was loaded from a listing, or created by a version without seals.
func (l layout) reloaded(socket *netlink.Conn) (bool, error) {
	rules, err := nftrules.List(socket, byte(l.table.Family), l.table.Name, l.chains[0].name)
	return slices.ContainsFunc(rules, func(r nftrules.Rule) bool { return userdata.Get(r.UserData, sealType) == nil }), err
}

const (
	// loadableComment is the longest comment that the nft program loads, in bytes.
	loadableComment = 128
	// shortened ends an owner whose rest follows the comment, after a zero byte. The nft program stops there.
	shortened = "~"
)

// loadable reports whether the nft program loads a comment that it has listed. It has no escape for a double quote.
func loadable(comment string) bool {
	return len(comment) <= loadableComment && !strings.Contains(comment, `"`)
}

// comment is what an element says of itself.
func (e entry) comment() string {
	text := ": " + e.intent.String()
	if len(e.owner)+len(text) <= loadableComment {
		return e.owner + text
	}
	shown := max(loadableComment-len(text)-len(shortened), 0)
	return e.owner[:shown] + shortened + text + "\x00" + e.owner[shown:]
}

// parseComment fails for elements that end an interval, that are another program's, or whose owner a reload has cut.
func parseComment(comment string) (e entry, ok bool) {
	visible, rest, complete := strings.Cut(comment, "\x00")
	owner, text, _ := strings.Cut(visible, ": ")
	owner, cut := strings.CutSuffix(owner, shortened)
	intent, err := netstate.ParseIntent(text)
	return entry{owner + rest, intent}, err == nil && cut == complete
}
