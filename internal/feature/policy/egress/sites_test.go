package egress

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/feature/policy/egress/servername"
	"github.com/docker/libnetwork/internal/netstate"
)

func TestCheckedPorts(t *testing.T) {
	for allow, want := range map[string]string{
		"example.org":                      "[{0 0 true}]",
		"example.org example.org:22":       "[{0 0 true} {6 22 false}]",
		"example.org *":                    "[{0 0 false}]",
		"example.org:79-81":                "[{6 79 false} {6 80 true} {6 81 false}]",
		"example.org:443 *:443":            "[{6 443 false}]",
		"*.org:443 example.org:443/udp":    "[{6 443 true} {17 443 false}]",
		"example.org:5432 example.org:443": "[{6 443 true} {6 5432 false}]",
	} {
		f, _, _ := newFeature(t, strings.Fields(allow)...)
		var got []string
		for _, p := range f.container("s").rules().grantOf(netip.Addr{}, holders{{name: "example.org", used: time.Now()}}).ports {
			got = append(got, fmt.Sprintf("{%d %d %t}", uint8(p.Protocol), p.Port, p.Checked))
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%s: got %s, want %s", allow, got, want)
		}
	}
}

// An allow-list and a policy by label can leave single ports of a name that one of them checks on all ports.
func TestCheckedPortsOfAnIntersection(t *testing.T) {
	var allowed []cnm.PolicyPorts
	for _, d := range policy(t, "all:22", "all:443-444/udp", "all:icmp").Egress.Allow {
		allowed = append(allowed, d.Ports)
	}

	got := listPorts(allowed, nil)
	slices.SortFunc(got, comparePorts)
	if want := []netstate.GrantPort{{Protocol: netstate.ICMP}, {Protocol: netstate.TCP, Port: 22, Checked: true}, {Protocol: netstate.UDP, Port: 444}}; !slices.Equal(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestKernelWithoutQueue(t *testing.T) {
	f, wall, _ := newFeature(t, "example.org")
	wall.noQueue = cnm.E("", cnm.Unsupported, errors.New("there is no queue"))
	n, address := f.Core.View().Network("n"), netip.MustParseAddr("192.0.2.1")
	if err := answer(f, address, time.Minute); err != nil {
		t.Fatal(err)
	}

	if ports := f.container("s").grants[address].ports; !slices.Equal(ports, []netstate.GrantPort{{}}) {
		t.Errorf("the name opens %+v", ports)
	}
	if intents := f.ofPolicies(n.Policies); len(intents) != 1 {
		t.Errorf("the rules are %v", intents)
	}
	for _, protocol := range []netstate.Protocol{netstate.TCP, netstate.UDP} {
		if verdict := f.Judge("s", protocol, netip.AddrPortFrom(address, 443)); !verdict.Allowed || verdict.ChecksName {
			t.Errorf("%s: the verdict is %+v", protocol, verdict)
		}
	}
	listed := &cnm.Sandbox{ID: "new", AllowList: &cnm.Policy{Egress: n.Policies[0].Egress}}
	if err := f.checkList(t.Context(), f.Core.View(), f.Core.View(), &cnm.Change{}, listed); !errors.Is(err, cnm.Unsupported) || !strings.Contains(err.Error(), `"example.org"`) {
		t.Errorf("an allow-list with the name: %v", err)
	}
	if text := f.NameCheckWarning(t.Context(), cnm.EgressPolicy{Policy: &n.Policies[0], Network: n}); !strings.Contains(text, "every other site at their addresses, because there is no queue; ") {
		t.Errorf("the warning is %q", text)
	}
}

// An address remembers only maxHolders names, and a client may still use an earlier one.
func TestManyNamesAtOneAddress(t *testing.T) {
	f, _, _ := newFeature(t, "*.example.org:443")
	conn := servername.Connection{Server: netip.MustParseAddrPort("192.0.2.1:443")}
	admits := func(name string) bool { return sites{f}.Admit("s", conn, name) }

	for i := range 2 * maxHolders {
		if err := f.Gate("s", unobserved{}).Answered(answerOf(fmt.Sprintf("n%d.example.org", i), conn.Server.Addr())); err != nil {
			t.Fatal(err)
		}
		if !admits("n0.example.org") || admits("example.net") || admits("") || (i == 0 && admits("n1.example.org")) {
			t.Fatalf("after %d names, the wrong ones are admitted", i+1)
		}
	}
}
