package doctor

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cluster/liveness"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
)

// healthyMember returns the examination of the first of three healthy etcd members.
func healthyMember() *examination {
	x := &examination{Scene: diag.NewScene(engine.Records{}, &survey.Report{}, "nftables"), dataDir: "/data"}
	x.etcd = &membership.Health{Expires: time.Now().AddDate(1, 0, 0)}
	x.cluster = clusterHealth{ClusterState: diag.ClusterState{Member: true, Live: true}, inquiries: make(map[string]inquiry)}
	for i, name := range []string{"rack1", "rack2", "rack3"} {
		address := netip.AddrFrom4([4]byte{192, 0, 2, byte(i + 1)})
		x.etcd.Members = append(x.etcd.Members, membership.MemberHealth{Address: address})
		if i == 0 {
			x.underlay.address = address
			continue
		}
		x.cluster.Peers = append(x.cluster.Peers, agent.Peer{Host: cluster.Host{ID: name, Name: name, Address: address, Seen: time.Now()}, Encrypted: liveness.Up})
		x.cluster.inquiries[name] = inquiry{faultReport: faultReport{Checked: true}, asked: true, answered: true, alive: true}
	}
	return x
}

func loseQuorum(x *examination) {
	x.cluster.Outage, x.cluster.inquiries = &store.Outage{Err: errors.New("no answer"), Since: time.Now().Add(-time.Minute)}, nil
	for i := range x.etcd.Members {
		x.etcd.Members[i].Err = errors.New("no answer")
	}
}

func TestCauseComesFirst(t *testing.T) {
	silence := func(x *examination) {
		x.pingTests = []diag.PingTest{{Network: &cnm.Network{Name: "app"}, Node: "rack2", Sender: new(cnm.Sandbox), Asked: []netip.Addr{{}}}}
		x.cluster.Peers[0].Encrypted, x.cluster.Peers[0].DownSince = liveness.Down, time.Now().Add(time.Second)
	}
	for name, c := range map[string]struct {
		change       func(*examination)
		first, later string
	}{
		"a running host of an old release": {func(x *examination) {
			x.cluster.Peers[0].Reads, x.cluster.Peers[0].Release = cluster.Reads, "0.10.0"
			x.cluster.Peers[1].Reads, x.cluster.Peers[1].Release = cluster.Reads, cluster.Previous
		}, `peers: host "rack2" runs dnet 0.10.0, which cannot share a cluster`, ""},
		"a dead host": {func(x *examination) { silence(x); x.etcd.Members[1].Err = errors.New("no answer") }, `peers: host "rack2" answers no probes`, "dnet cluster rm rack2"},
		"a blocked tunnel": {
			func(x *examination) { silence(x); x.cluster.Peers[0].DownSince = time.Now().Add(-time.Minute) }, "although its daemon runs", "answers (1 pinged",
		},
		"a network that only this host has": {func(x *examination) {
			silence(x)
			x.cluster.Peers[0].DownSince = time.Now().Add(-time.Minute)
			x.cluster.loneEncrypted = true
		}, `peers: host "rack2" has no tunnel yet`, "create the networks again"},
		"the other end of a tunnel": {func(x *examination) {
			silence(x)
			x.cluster.inquiries["rack2"] = inquiry{faultReport: faultReport{Checked: true, TunnelEnd: &diag.Obstacle{What: "a link is missing"}}}
		}, `peer-faults: host "rack2" reports: a link is missing`, ""},
		"a stopped daemon": {func(x *examination) { x.cluster.inquiries["rack2"] = inquiry{asked: true} }, `peers: the daemon of host "rack2" did not answer`, "no report from rack2"},
		"another host's disk": {func(x *examination) {
			x.cluster.inquiries["rack2"] = inquiry{faultReport: faultReport{Checked: true, Faults: []string{"its disk\x1b fails"}}}
			x.cluster.lagging = []lag{{"rack2", "rack2", "app"}}
		}, `peer-faults: host "rack2" reports: its disk fails`, `of network "app" yet; host "rack2" reports: its disk fails`},
		"a failing disk": {func(x *examination) {
			loseQuorum(x)
			x.diskErr, x.etcd.Expires = &os.PathError{Err: syscall.EIO}, time.Time{}
		}, `disk: directory "/data" cannot be written: ` + syscall.EIO.Error(), "repair the disk first"},
		"cut off from the members": {func(x *examination) {
			loseQuorum(x)
			x.cluster.inquiries = map[string]inquiry{"rack2": {alive: true, lost: []uint16{2387, 2388}}}
		}, `peer-faults: connections to TCP port 2387, 2388 of host "rack2" get no answer`, "so the others have quorum"},
		"two hosts are off": {func(x *examination) {
			loseQuorum(x)
			for i := range x.cluster.Peers {
				x.cluster.Peers[i].Encrypted, x.cluster.Peers[i].Seen = liveness.Down, time.Now().Add(-time.Minute)
			}
		}, `error quorum: this host has no quorum (for 1m0s): 2 of 3 etcd members are unavailable: host "rack2" (192.0.2.2) is down`, "info cluster-store: 0 of 3"},
		"another host's clock": {func(x *examination) {
			x.cluster.inquiries["rack2"] = inquiry{faultReport: faultReport{Checked: true, Now: time.Now().Add(time.Hour)}}
		}, `peer-faults: the clock of host "rack2" is 1h0m0s ahead of`, "NTP"},
		"no name server, unlike another host": {func(x *examination) {
			x.lacksNameServer, x.options.ResolvConf = true, os.DevNull
			x.cluster.inquiries["rack2"] = inquiry{faultReport: faultReport{Checked: true, HasNameServer: true}}
		}, "warning resolv-conf: the host has no name server", "other hosts have one"},
		"a clock behind the CA": {func(x *examination) {
			loseQuorum(x)
			x.etcd.CAStarts, x.etcd.CAExpires = time.Now().Add(time.Hour), time.Now().AddDate(30, 0, 0)
		}, "cluster-identity: the cluster CA is valid from", "check the clocks"},
	} {
		x := healthyMember()
		c.change(x)
		var lines []string
		for _, f := range x.causesFirst(x.all()) {
			lines = append(lines, f.Level+" "+f.Check+": "+f.Message+" / "+f.Fix)
		}
		all := strings.Join(lines, "\n")
		if !strings.Contains(lines[0], c.first) || !strings.Contains(all, c.later) {
			t.Errorf("%s: want %q first, and %q:\n%s", name, c.first, c.later, all)
		}
		if strings.Contains(all, "recover") || strings.Contains(all, "leave --force") || (!x.cluster.Quorum() && strings.Contains(all, "cluster rm")) {
			t.Errorf("%s: the advice could split the cluster:\n%s", name, all)
		}
	}
}

func TestLostQuorumIsOneFinding(t *testing.T) {
	off := inquiry{lost: []uint16{2386, 2387, 2388}}
	for words, others := range map[string]inquiry{
		`host "rack3" (192.0.2.3) is down`: off,
		"systemctl start dnet":             {alive: true},
		"tunnel, but not at that address":  {alive: true, elsewhere: true, lost: off.lost},
	} {
		for _, noticed := range []bool{false, true} {
			x := healthyMember()
			loseQuorum(x)
			x.etcd.Members[0].Size, x.cluster.inquiries = 1, map[string]inquiry{"rack2": others, "rack3": others}
			for i := range x.cluster.Peers {
				if noticed {
					p := &x.cluster.Peers[i]
					p.Seen = time.Now().Add(-time.Minute)
					p.Encrypted = map[bool]liveness.State{false: liveness.Down, true: liveness.Up}[others.alive]
				}
			}
			if !noticed {
				x.cluster.Outage = nil
			}
			if !others.alive {
				x.pingTests = []diag.PingTest{{Network: &cnm.Network{Name: "app"}, Node: "rack2", Sender: new(cnm.Sandbox), Asked: []netip.Addr{{}}}}
			}
			problems := slices.DeleteFunc(x.all(), func(f httpapi.Finding) bool { return f.Level == httpapi.LevelOK || f.Level == httpapi.LevelInfo })
			text := fmt.Sprint(problems)
			if len(problems) != 1 || problems[0].Check != "quorum" || strings.Contains(text, "firewall") || strings.Contains(text, "disk") {
				t.Errorf("%s, noticed %t: want only a finding about the quorum: %s", words, noticed, text)
			}
			for _, want := range []string{words, "2 of 3 etcd members", "keep working", "dnet cluster wait"} {
				if !strings.Contains(text, want) {
					t.Errorf("noticed %t: want %q in %s", noticed, want, text)
				}
			}
		}
	}
}

func TestNoPassWithoutEvidence(t *testing.T) {
	failed, app := errors.New("denied"), &cnm.Network{Name: "app"}
	for check, changes := range map[string][]func(*examination){
		"foreign-chains": {func(x *examination) { x.Machine.Unread, x.Machine.Errors = []string{"firewall"}, []error{failed} }},
		"other-hosts": {
			func(x *examination) { x.pingTests = []diag.PingTest{{Network: app, Err: failed}} },
			func(x *examination) { x.pingTests = []diag.PingTest{{Network: app, Trip: 1, Whole: true}} },
			func(x *examination) { x.unpinged = []string{"app"} },
		},
		"peers":       {func(x *examination) { x.cluster.laggingErr = failed }},
		"peer-faults": {func(x *examination) { x.cluster.inquiries["rack3"] = inquiry{asked: true, answered: true} }},
		"service-connections": {
			func(x *examination) { x.attempts = []diag.Attempt{{Connections: diag.Connections{Port: 80}}} },
			func(x *examination) { x.attempts = []diag.Attempt{{Connections: diag.Connections{Port: 80, Tried: 1}}} },
		},
	} {
		passes := func(x *examination) bool {
			return slices.ContainsFunc(x.all(), func(f httpapi.Finding) bool { return f.Check == check && f.Level == httpapi.LevelOK })
		}
		for i, change := range changes {
			x := healthyMember()
			before := passes(x)
			change(x)
			if !before || passes(x) {
				t.Errorf("%s, change %d: passes before: %t, and after: %t", check, i, before, passes(x))
			}
		}
	}
}
