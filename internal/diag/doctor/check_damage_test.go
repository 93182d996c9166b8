package doctor

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/core"
)

func TestDamageIsNamedWithItsWayOut(t *testing.T) {
	cause, from := errors.New("the cause"), netip.MustParseAddr("192.0.2.1")
	up, down := membership.MemberHealth{}, membership.MemberHealth{Err: cause}
	data := &membership.MemberFailure{Err: cause, Data: true, Voter: true}
	for _, c := range []struct {
		health     membership.Health
		says, fix  string
		mayRecover bool
	}{
		{membership.Health{Damage: []membership.Damage{{File: "/a.pem", Fatal: true, Advice: "copy it"}}}, "error: the file /a.pem is damaged", "copy it", false},
		{membership.Health{Damage: []membership.Damage{{File: "/a.pem", Repaired: true}}}, "warning: the file /a.pem was damaged", "check the disk", false},
		{membership.Health{Failure: data, Members: []membership.MemberHealth{up, up, down}}, "warning: this host's etcd member is not running: the cause", "wait", false},
		{membership.Health{Failure: data, Members: []membership.MemberHealth{up, down, down}}, "error: this host's etcd member", "Start the other", false},
		{membership.Health{Failure: data, Members: []membership.MemberHealth{down}}, "error: this host's etcd member", "dnet cluster restore", false},
		{membership.Health{Failure: &membership.MemberFailure{Err: cause}}, "error: this host's etcd member", "remove that cause", false},
		{membership.Health{Moved: &membership.Moved{From: from}}, "error: this host's address has changed", "dnet cluster token", false},
		{membership.Health{Moved: &membership.Moved{From: from, Member: true}}, "error: this host's address has changed", "Only if no host has quorum", true},
		{membership.Health{Moved: &membership.Moved{From: from, Member: true, OnlyMember: true}}, "error: this host's address has changed", "only etcd member", true},
	} {
		x := &examination{etcd: &c.health}
		got := append(x.checkStoredData(), x.checkClusterAddress()...)
		if len(got) != 1 || !strings.HasPrefix(got[0].level+": "+got[0].message, c.says) || !strings.Contains(got[0].fix, c.fix) ||
			strings.Contains(got[0].fix, "cluster recover") != c.mayRecover || strings.Contains(got[0].fix, "--force") {
			t.Errorf("got %+v, want %q and %q", got, c.says, c.fix)
		}
	}
	got := (&examination{losses: []core.Loss{{}, {Record: "network/n"}}, storePath: "/kv.db"}).checkStoredData()
	if len(got) != 2 || !strings.Contains(got[0].message, "/kv.db") || !strings.Contains(got[1].message, `"network/n"`) {
		t.Errorf("for lost records: %+v", got)
	}
}
