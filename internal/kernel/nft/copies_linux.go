package nft

import (
	"slices"

	"github.com/google/nftables"
)

// With the iptables backend, our drops are behind a jump in FORWARD, and another program's ACCEPT may come before that
// jump. An accept in iptables does not end a packet's way through nftables. So the inet guard table repeats the drops,
// with the same sets and chains as the filter table. See [netstate.Intent.Copy].

// addCopies adds the sets and the chains that enforce the copies of the iptables backend's rules.
//
// The forward chain runs after the filter table of iptables. A rule in DOCKER-USER therefore still sees each packet
// first, and can set the accept mark. The chain does not check established connections, since it has seen them begin.
func (l *layout) addCopies(o Options) {
	used := []string{setPairs}
	for _, f := range families() {
		used = append(used, setInbound+f.suffix, setConfine+f.suffix, setOpen+f.suffix, setOpenRange+f.suffix)
	}
	l.shapes = append(l.shapes, slices.DeleteFunc(shapes(), func(s setShape) bool { return !slices.Contains(used, s.name) })...)

	rules := append([]rule{static("accept established connections", answers(), accept())}, byBridge()...)
	forward := base("forward", nftables.ChainHookForward, priorityOffset(nftables.ChainPriorityFilter, 1), nftables.ChainTypeFilter, rules...)
	l.chains = slices.Concat(o.policies(), l.chains, []chain{forward})
}
