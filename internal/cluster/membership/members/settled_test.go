package members

import (
	"net/netip"
	"testing"
)

// Of four hosts, each is an administrator or not, and a voter, a learner or no member.
func TestSettledIffNothingIsPlanned(t *testing.T) {
	own := netip.MustParseAddr("192.0.2.1")
	for combination := range 6 * 6 * 6 {
		members, hosts, administrators := []Member{{ID: 1, Address: own}}, []Host{{Address: own, Alive: true}}, []netip.Addr{own}
		for address, rest := own.Next(), combination; rest > 0; address, rest = address.Next(), rest/6 {
			if rest%2 == 1 {
				hosts, administrators = append(hosts, Host{Address: address, Alive: true}), append(administrators, address)
			}
			if role := rest % 6 / 2; role > 0 {
				members = append(members, Member{ID: uint64(address.As4()[3]), Address: address, Learner: role == 2, Ready: true})
			}
		}
		if len(members) > Enough {
			continue
		}
		todo := plan(members, hosts, own)
		if settled := Settled(members, administrators); settled != (len(todo.remove)+len(todo.learn)+len(todo.promote) == 0) {
			t.Errorf("members %v of %v: settled is %t, and the plan %+v", members, administrators, settled, todo)
		}
	}
}
