package nft

import (
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/docker/libnetwork/internal/netstate"
)

// This file has the rules for the two ways in which a container's allow-list differs from another egress policy; see
// [netstate.Narrow] and [netstate.Internet]. A list that needs neither is simply its port's only policy.

const (
	setNarrowed = "narrowed" // maps a bridge port to the number of the policy that narrows its others
	setInternet = "internet" // maps a bridge port to the number of the policy that applies only to the internet
	setExcluded = "excluded" // such a number, and a subnet that does not count as the internet

	chainPolicies = "policies"
	chainNarrows  = "narrows"
	chainInternet = "internet"
	chainPublic   = "public"
	chainMatches  = "matches"

	// internetPriority is the packet priority that tags a packet that is allowed only towards the internet. The inet table
	// denies such a packet if it is addressed to the host.
	internetPriority = 0xffe0 << 16
)

func listShapes() []setShape {
	link, policy := types(nftables.TypeIFName), types(nftables.TypeClassID)
	shapes := []setShape{{name: setNarrowed, key: link, data: policy}, {name: setInternet, key: link, data: policy}}
	for _, f := range families() {
		shapes = append(shapes, setShape{name: setExcluded + f.suffix, key: types(nftables.TypeClassID, f.addressType()), interval: true})
	}

	return shapes
}

// policyChains returns chainPlaces, after the chains that it needs. It accepts a frame that the port's policies allow by its
// destination address. Any other frame returns to the calling chain.
//
// chainMatches reports its result in the priority, instead of going on to the next check itself. The kernel validates every
// path through the jumps, and each of that chain's rules would multiply their number.
func policyChains() []chain {
	link := meta(expr.MetaKeyIIFNAME, register1)

	return slices.Concat(
		[]chain{allows(chainAllows, pass()), allows(chainMatches, all(setPriority(0), leave()))},
		egressPolicies().loop(chainPolicies, chainAllows),
		internetChains(),
		[]chain{
			{name: chainNarrows, rules: []rule{
				static("clear the priority if the allow-list has the destination", jump(chainMatches)),
				static("accept if the port's policies allow it too", priorityIs(0), jump(chainPolicies)),
				static("check whether the allow-list allows the internet", link, inMap(setInternet), storePriority(), goTo(chainInternet)),
			}},
			{name: chainPlaces, rules: []rule{
				static("check the allow-list before the policies that it narrows", link, inMap(setNarrowed), storePriority(), goTo(chainNarrows)),
				static("check the port's policies", goTo(chainPolicies)),
			}},
		})
}

// internetChains returns chainInternet, after the chain that it needs. It accepts a frame to the internet if the policy
// in the frame's priority allows it.
func internetChains() []chain {
	public := chain{name: chainPublic, rules: []rule{
		static("clear the priority if the destination is allowed", jump(chainMatches)),
		static("return if it is not", hasPriority(), leave()),
		static("accept TCP segments other than a SYN", midStream(), accept()),
		static("tag as allowed only towards the internet", setPriority(internetPriority), accept()),
	}}

	internet := chain{name: chainInternet}
	for _, private := range netstate.PrivatePrefixes() {
		internet.rules = append(internet.rules, static("return for "+private.String(), toPrefix(private), leave()))
	}
	for _, f := range families() {
		key := all(meta(expr.MetaKeyPRIORITY, register1), f.address(f.destination, behindOne))
		internet.rules = append(internet.rules, static("return for an IPv"+f.suffix+" neighbour", etherType(f.etherType()), key, inSet(setExcluded+f.suffix), leave()))
	}
	for _, prefix := range netstate.InternetPrefixes() {
		internet.rules = append(internet.rules, static("check a destination in "+prefix.String(), toPrefix(prefix), goTo(chainPublic)))
	}

	return []chain{public, internet}
}

// toPrefix matches the frames whose destination address lies in a prefix.
func toPrefix(prefix netip.Prefix) match {
	f := families()[0]
	if prefix.Addr().Is6() {
		f = families()[1]
	}

	between := &expr.Range{Op: expr.CmpOpEq, Register: register1, FromData: prefix.Addr().AsSlice(), ToData: last(prefix).AsSlice()}
	return all(etherType(f.etherType()), f.address(f.destination, register1), match{between})
}

// listElements returns the set elements of a Narrow, Internet or Exclude rule.
func listElements(i netstate.Intent, suffix string) []element {
	number := native(i.PolicyNumber)

	switch i.Kind {
	case netstate.Narrow:
		return []element{{set: setNarrowed, item: nftables.SetElement{Key: linkName(i.Link), Val: number}}}
	case netstate.Internet:
		return []element{{set: setInternet, item: nftables.SetElement{Key: linkName(i.Link), Val: number}}}
	}

	item := nftables.SetElement{Key: join(number, i.Prefix.Addr().AsSlice()), KeyEnd: join(number, last(i.Prefix).AsSlice())}
	return []element{{set: setExcluded + suffix, item: item}}
}
