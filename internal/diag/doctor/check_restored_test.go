package doctor

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
)

func TestAftermathIsReported(t *testing.T) {
	n := &cnm.Network{Name: "shop"}
	conflict := agent.AddressConflict{Network: n, Address: netip.MustParseAddr("10.0.0.5"), Containers: []agent.PlacedContainer{{Name: "db", Node: "1"}, {Name: "web", Node: "2"}}}
	standby := func(quorum bool, err error) complaint {
		x := &examination{etcd: &membership.Health{Standby: &membership.Standby{Written: time.Now(), Err: err}}}
		x.cluster.Live = quorum
		if quorum {
			return x.checkStandby()[0]
		}
		x.cluster.Outage = &store.Outage{Err: errors.New("no answer")}
		return x.checkQuorum()[1] // a terminal shows the notes of a check that has a problem
	}
	for _, c := range []struct {
		got              complaint
		level, says, fix string
	}{
		{addressHeldTwice(conflict, "1", func(node string) string { return "rack" + node }), "error", `10.0.0.5 on network "shop" is held by container "db" on this host`, `Restart container "web" on host "rack2"`},
		{replacedNetwork(store.Replacement{Deleted: "shop", Lost: []string{"policy a.shop"}}, n), "warning", "no longer in effect: policy a.shop", "dnet repair"},
		{replacedNetwork(store.Replacement{Deleted: "shop", Added: []string{"policy b.shop"}}, n), "warning", "only in the newer network: policy b.shop", "dnet repair"},
		{replacedNetwork(store.Replacement{Deleted: "old"}, n), "info", `"old" was deleted`, "dnet repair"},
		{standby(false, nil), "info", "has a standby backup", "dnet cluster recover"},
		{standby(true, errors.New("no space")), "warning", "cannot update it: no space", "remove that cause"},
	} {
		if c.got.level != c.level || !strings.Contains(c.got.message, c.says) || !strings.Contains(c.got.fix, c.fix) {
			t.Errorf("got %+v, want the %s %q with %q", c.got, c.level, c.says, c.fix)
		}
	}
}

// The members have quorum, so starting them would not help, and a recovery would split the cluster.
func TestRemovedHostIsToldToJoinAgain(t *testing.T) {
	x := &examination{etcd: &membership.Health{Standby: &membership.Standby{Written: time.Now()}}}
	x.cluster.Outage = &store.Outage{Err: cnm.E("read", cnm.Forbidden, membership.ErrRemoved)}
	if got := x.checkQuorum(); len(got) != 1 || !strings.Contains(got[0].message, "was removed") || !strings.Contains(got[0].fix, "leave --force") {
		t.Errorf("got %+v", got)
	}
}

// On a busy host, the members may serve requests and yet be too slow for the comparison with a rival.
func TestNoRecoveryIsAdvisedWithQuorum(t *testing.T) {
	x := &examination{etcd: &membership.Health{Members: []membership.MemberHealth{{}}}}
	x.forks = membership.Forks{HasData: true, Rivals: []membership.Rival{{Address: netip.MustParseAddr("192.0.2.3")}}}
	if got := x.checkForks()[0]; strings.Contains(got.fix, "recover") || !strings.Contains(got.message, "split brain") {
		t.Errorf("with quorum: %+v", got)
	}
	x.etcd.Members[0].Err = errors.New("no answer")
	if got := x.checkForks()[0]; !strings.Contains(got.fix, "dnet cluster recover") {
		t.Errorf("without quorum: %+v", got)
	}
}
