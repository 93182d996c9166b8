package flows

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/netstate"
)

func TestTableIsBounded(t *testing.T) {
	var flows table
	now, added := time.Now(), uint64(0)
	connect := func(container string, ports int) {
		from := End{Container: &Container{ID: container}}
		for port := range ports {
			flows.add(container, Flow{From: from, To: End{Address: netip.IPv6Loopback()}, Protocol: netstate.TCP, Port: uint16(port), Verdict: Allowed}, now)
			added++
		}
	}
	// count pages through the table, as a client does.
	count := func(container string) (found int, connections uint64) {
		for after := uint64(0); ; {
			some := flows.after(after, now, func(f *Flow) bool { return container == "" || f.From.Container.ID == container })
			if len(some) == 0 {
				return found, connections
			}
			for _, f := range some {
				found, connections, after = found+1, connections+f.Count, f.Sequence
			}
		}
	}
	connect("quiet", 3)
	connect("quiet", 3)
	connect("scanner", 3*maxFlows)
	if found, connections := count("quiet"); found != 3 || connections != 6 {
		t.Errorf("after another container's scan there are %d flows with %d connections, want 3 with 6", found, connections)
	}
	for i := range 10 {
		connect(fmt.Sprint("scanner", i), maxOfOne)
	}
	if found, connections := count(""); found != maxFlows || connections+flows.evicted != added {
		t.Errorf("%d flows with %d connections, and %d evicted; want %d flows and %d in all", found, connections, flows.evicted, maxFlows, added)
	}
	now = now.Add(keepTime + time.Second)
	if found, _ := count(""); found+len(flows.entries)+len(flows.byOwner) > 0 {
		t.Errorf("%d flows and %d owners outlive their time", len(flows.entries), len(flows.byOwner))
	}
}

func TestNamesAreBounded(t *testing.T) {
	var resolved names
	shared := netip.MustParseAddr("192.0.2.1")
	for i := range 10 * maxAddresses {
		resolved.add(fmt.Sprint("n", i), shared)
		resolved.add("changing", netip.AddrFrom4([4]byte{198, 18, byte(i >> 8), byte(i)}))
	}
	if all := resolved.of(shared); len(all) != maxNames || all[0] != fmt.Sprint("n", 10*maxAddresses-1) {
		t.Errorf("a shared address has the names %q", all)
	}
	if size := len(resolved.recent) + len(resolved.older); size > 2*maxAddresses {
		t.Errorf("%d addresses are remembered", size)
	}
}

func TestLateLabels(t *testing.T) {
	var flows table
	now := time.Now()
	was := &Container{ID: "c1"}
	is := &Container{ID: "c1", Name: "builder", memberships: []membership{{network: "ci", labels: map[string]string{"app": "build"}}}}
	cursor := flows.add("c1", Flow{From: End{Container: was}, Verdict: Allowed}, now).Sequence
	audited := flows.add("c1", Flow{From: End{Container: was}, Verdict: Audited}, now)
	flows.describe(was, is, func(c *Container, verdict Verdict) []string { return []string{fmt.Sprint(c.Name, " ", verdict)} })
	if want := fmt.Sprint("builder ", Audited); len(audited.Policies) != 1 || audited.Policies[0] != want {
		t.Errorf("after the labels have come, the audited flow has the policies %q", audited.Policies)
	}
	flows.remove(audited)
	filter := Filter{Selection: Selection{Labels: map[string]string{"app": "build"}}}
	if got := flows.after(cursor, now, filter.wants); len(got) != 1 || got[0].From.Container.Name != "builder" || got[0].Count != 1 {
		t.Errorf("after the labels have come, the selector finds %+v", got)
	}
}

func TestContainerLeavesBeforeItsLabels(t *testing.T) {
	for name, is := range map[string]*Container{
		"in no network":               {ID: "c1"},
		"only in the gateway network": {ID: "c1", memberships: []membership{{network: "gateway"}}},
	} {
		var flows table
		now := time.Now()
		was := &Container{ID: "c1", shared: true, memberships: []membership{{network: "ci", labels: map[string]string{"name": "job"}}}}
		flows.add("c1", Flow{From: End{Container: was}, Verdict: Allowed}, now)
		flows.describe(was, is, nil)
		fromOtherHost := Filter{Selection: Selection{Shared: true, Labels: map[string]string{"name": "job"}}}
		if got := flows.after(0, now, fromOtherHost.wants); len(got) != 1 {
			t.Errorf("%s: another host finds %d flows, want 1", name, len(got))
		}
	}
}

func TestFlowsAreChargedToTheirSender(t *testing.T) {
	var f Feature
	now, server := time.Now(), &Container{ID: "server"}
	see := func(from, to *Container, port int) {
		s := sighting{at: attachment{resident: &resident{Container: server}}}
		s.From, s.To, s.Port = End{Container: from}, End{Container: to}, uint16(port)
		f.table.add(f.owner(s), s.Flow, now)
	}
	see(server, &Container{ID: "db"}, 5432)
	for _, scanner := range []*Container{nil, {ID: "a"}, {ID: "b"}, {ID: "c", Node: "far"}, {ID: "d"}} {
		for port := range maxOfOne + 1 {
			see(scanner, server, port)
		}
	}
	if own := f.table.after(0, now, func(f *Flow) bool { return f.From.Container == server }); len(own) != 1 {
		t.Errorf("after its clients' scans the server has %d flows of its own, want 1", len(own))
	}
}
