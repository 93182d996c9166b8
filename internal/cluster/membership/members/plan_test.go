package members

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func host(n int) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, byte(n)}) }

// cluster is what the plan is made for, with what the store would do with it.
type cluster struct {
	hosts   []Host
	members []Member
	next    uint64
}

func (c *cluster) do(t *rapid.T, todo change) {
	for _, id := range todo.remove {
		c.members = slices.DeleteFunc(c.members, func(m Member) bool { return m.ID == id })
	}
	for _, address := range todo.learn {
		c.next++
		c.members = append(c.members, Member{ID: c.next, Address: address, Learner: true})
	}
	for _, id := range todo.promote {
		i := slices.IndexFunc(c.members, func(m Member) bool { return m.ID == id })
		if !c.members[i].Ready {
			t.Fatalf("a member got a vote that is not ready: %+v", c.members)
		}
		c.members[i].Learner = false
	}
}

func (c *cluster) voters() (n int) {
	for _, m := range c.members {
		if !m.Learner {
			n++
		}
	}
	return n
}

// A host that was installed anew is one host, although the earlier one is still in the list.
func TestPlanForHostThatIsThereTwice(t *testing.T) {
	hosts := []Host{{Address: host(1), Alive: false}, {Address: host(1), Alive: true}, {Address: host(2), Alive: true}}
	if c := plan([]Member{{ID: 1, Address: host(1), Started: true, Ready: true}}, hosts, host(1)); fmt.Sprint(c) != fmt.Sprint(change{}) {
		t.Errorf("the plan for two hosts is %+v", c)
	}
}

// Whatever comes and goes, the plan ends with one or three votes, and never takes the one that leads.
func TestPlan(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := &cluster{hosts: []Host{{Address: host(1), Alive: true}}, members: []Member{{ID: 1, Address: host(1), Started: true, Ready: true}}, next: 1}
		settle := func() {
			for range 10 {
				for i, m := range c.members { // hosts that are alive do what they see
					alive := slices.Contains(c.hosts, Host{Address: m.Address, Alive: true})
					c.members[i].Started, c.members[i].Ready = m.Started || alive, m.Ready || alive
				}
				c.do(t, plan(c.members, c.hosts, host(1)))
			}
		}
		for range rapid.IntRange(1, 12).Draw(t, "steps") {
			n := rapid.IntRange(2, 6).Draw(t, "host")
			i := slices.IndexFunc(c.hosts, func(h Host) bool { return h.Address == host(n) })
			switch {
			case i < 0:
				c.hosts = append(c.hosts, Host{Address: host(n), Alive: true})
			case rapid.Bool().Draw(t, "leaves"):
				c.hosts = slices.Delete(c.hosts, i, i+1)
			default:
				c.hosts[i].Alive = !c.hosts[i].Alive
			}
			settle()
			if c.members[0].ID != 1 {
				t.Fatalf("the leader was removed: %+v", c.members)
			}
			if again := fmt.Sprint(plan(c.members, c.hosts, host(1))); again != fmt.Sprint(change{}) {
				t.Fatalf("the plan has no end: %s for %+v and %+v", again, c.members, c.hosts)
			}
			alive := 0
			for _, h := range c.hosts {
				if h.Alive {
					alive++
				}
			}
			if want := map[bool]int{true: 3, false: 1}[alive >= 3]; c.voters() < want {
				t.Fatalf("%d votes, want %d or more: %+v and %+v", c.voters(), want, c.members, c.hosts)
			}
		}
	})
}

// As long as any three hosts can run an etcd member, repeated planning must reach three voters and then make no more changes.
func TestPlanTriesEachHostOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		works := append([]bool{true}, rapid.SliceOfN(rapid.Bool(), 2, 6).Draw(t, "hosts that work")...)
		c := &cluster{members: []Member{{ID: 1, Address: host(1), Started: true, Ready: true}}, next: 1}
		for i := range works {
			c.hosts = append(c.hosts, Host{Address: host(i + 1), Alive: true})
		}
		for range 30 {
			for i, m := range c.members {
				n := m.Address.As4()[3] - 1
				c.members[i].Ready, c.members[i].Overdue, c.hosts[n].Failed = works[n], !works[n], !works[n]
			}
			c.do(t, plan(c.members, c.hosts, host(1)))
		}
		want := 1
		if len(slices.DeleteFunc(slices.Clone(works), func(w bool) bool { return !w })) >= Enough {
			want = Enough
		}
		if c.voters() != want || int(c.next) > len(works) {
			t.Fatalf("%d votes, want %d, after %d members: %+v", c.voters(), want, c.next, c.members)
		}
	})
}
