package nft

import (
	"fmt"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/docker/libnetwork/internal/netstate"
)

// policyList is the ordered list of each bridge port's policies, kept in maps so that a change writes no rules.
//
// nftables has no loops and no variables. Nested chains of repeated jumps stand in for the loop, and the packet's priority for
// its variable: it holds a policy's index, then its number while the policy is checked, and then the next index. The priority
// is free for that, because no qdisc has seen the packet yet. A register would not do: the nft program cannot list a rule that
// uses a map's result in another lookup.
type policyList struct {
	// name is the name of the map from an index and a bridge port to a policy's number.
	name string
	// link selects the bridge port: expr.MetaKeyIIFNAME or expr.MetaKeyOIFNAME.
	link expr.MetaKey
	// many is the condition that some port has more than loopSize policies.
	many needs
}

// loopSize is the number of jumps in each chain of a loop.
const loopSize = 16

// keys names the set of the map's keys, because Linux 6.1 cannot test whether a map has a key.
func (l policyList) keys() string { return l.name + "-keys" }

// next names the map from a policy's number and a bridge port to the index that follows the policy's.
func (l policyList) next() string { return l.name + "-next" }

func (l policyList) shapes() []setShape {
	key, data := types(nftables.TypeClassID, nftables.TypeIFName), types(nftables.TypeClassID)
	return []setShape{{name: l.name, key: key, data: data}, {name: l.keys(), key: key}, {name: l.next(), key: key, data: data}}
}

// key loads the packet's priority and its bridge port.
func (l policyList) key() match {
	return all(meta(expr.MetaKeyPRIORITY, register1), meta(l.link, behindOne))
}

// elements returns the elements that put an intent's policy at its place in its port's list.
func (l policyList) elements(i netstate.Intent) []element {
	key := join(native(uint32(i.Place)), linkName(i.Link))
	return []element{
		{set: l.name, item: nftables.SetElement{Key: key, Val: native(i.PolicyNumber)}},
		{set: l.keys(), item: nftables.SetElement{Key: key}},
		l.following(i.Link, i.PolicyNumber, i.Place+1),
	}
}

// following returns the element that continues the loop at a place after a check has left the given number in the priority.
func (l policyList) following(link string, number uint32, place int) element {
	return element{set: l.next(), item: nftables.SetElement{Key: join(native(number), linkName(link)), Val: native(uint32(place))}}
}

// loop returns the chain with the given name, after those that it needs. It jumps to the chain "check" for each of the
// port's policies, with the policy's number in the packet's priority, and then runs the last rules.
//
// The outer chains are reached only while a port needs them. The kernel validates every path through the jumps, and before
// Linux 6.4 it does so whenever any table gains a jump.
func (l policyList) loop(name, check string, last ...rule) []chain {
	first := chain{name: fmt.Sprintf("%s-%d", name, loopSize)}
	for range loopSize {
		first.rules = append(first.rules,
			static("check the port's next policy", l.key(), inMap(l.name), storePriority(), jump(check)),
			static("return after the port's last policy", l.key(), inMap(l.next()), storePriority(), l.key(), notInSet(l.keys()), leave()))
	}
	out := []chain{first}
	for size := loopSize * loopSize; size <= netstate.MostPolicies; size *= loopSize {
		outer := chain{name: fmt.Sprintf("%s-%d", name, size)}
		for range loopSize {
			outer.rules = append(outer.rules, l.further(out[len(out)-1].name))
		}
		out = append(out, outer)
	}
	start := []rule{static("check the port's first policies", setPriority(0), jump(first.name)), l.further(out[len(out)-1].name).onlyFor(l.many)}
	return append(out, chain{name: name, rules: append(start, last...)})
}

func (l policyList) further(inner string) rule {
	return static("check the port's further policies", l.key(), inSet(l.keys()), jump(inner))
}
