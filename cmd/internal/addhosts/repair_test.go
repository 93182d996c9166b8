package addhosts

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/cmd/internal/sshlogin"
	"github.com/docker/libnetwork/httpapi"
)

// reinstalled returns a host that has a new ID, and is in no cluster.
func reinstalled(number int) *host { return newHost(number, fmt.Sprintf("id new%d\n", number)+ready) }

// standby returns host2 after the loss of host1, which was the only etcd member.
func standby() *host {
	h := newHost(2, ready, 1, 2)
	h.cluster[1].Store = false
	h.cluster[1].Status = httpapi.HostNoQuorum
	return h
}

func fleetOf(local *host, named ...*host) *fleet { return &fleet{local: local, named: named} }

// wantPlan checks a plan's refusals, or without any, its steps. Each must begin with the wanted text. A step that needs
// consent has "?" after its host.
func wantPlan(t *testing.T, p plan, want ...string) {
	t.Helper()
	var got []string
	for _, s := range p.steps {
		separator := ": "
		if s.needsConsent {
			separator = "? "
		}
		got = append(got, s.host.name+separator+s.text)
	}
	if err := errors.Join(p.refusals...); err != nil {
		got = strings.Split(err.Error(), "\n")
	}

	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestPlanForReinstalledHosts(t *testing.T) {
	const (
		recovers = "host2? recover the cluster"
		removes  = "host2? remove the old entry of host1 (host1 at 192.0.2.1)"
		joins    = "host1: join as 192.0.2.1"
	)
	member := func(change func(*host)) *host { return with(newHost(2, ready, 1, 2, 3), change) }
	noQuorum := func(h *host) { h.cluster[1].Status = httpapi.HostNoQuorum }

	for name, test := range map[string]struct {
		fleet *fleet
		want  []string
	}{
		"on the survivor":         {fleet: fleetOf(standby(), reinstalled(1)), want: []string{recovers, removes, joins}},
		"on the reinstalled host": {fleet: fleetOf(reinstalled(1), standby()), want: []string{recovers, removes, joins}},
		"after a forced leave":    {fleet: fleetOf(newHost(1, ready), standby()), want: []string{recovers, removes, joins}},
		"one of three members":    {fleet: fleetOf(newHost(2, ready, 1, 2, 3), reinstalled(1)), want: []string{removes, joins}},
		"two of three members": {
			fleet: fleetOf(member(noQuorum), reinstalled(1), reinstalled(3)),
			want:  []string{recovers, removes, "host2? remove the old entry of host3", joins, "host3: join"},
		},
		"another member is only unreachable": {
			fleet: fleetOf(member(noQuorum), reinstalled(1)),
			want:  []string{"host2: its cluster has no quorum"},
		},
		"a worker": {
			fleet: fleetOf(member(func(h *host) { h.cluster[0].Worker = true }), reinstalled(1)),
			want:  []string{"host1: note that it was a worker", removes, joins + ", again as a worker"},
		},
		"a worker whose old entry is gone": {
			fleet: fleetOf(newHost(2, ready, 2), newHost(1, "was-worker\n"+ready)),
			want:  []string{joins + ", again as a worker"},
		},
		"the listed host still answers": {
			fleet: &fleet{
				local:  member(func(h *host) { h.cluster[0].Status = httpapi.HostUp }),
				named:  []*host{reinstalled(1)},
				others: []*host{newHost(1, "", 1)},
			},
			want: []string{"host1: the cluster's host host1 has the address 192.0.2.1, and seems to be running"},
		},
		"at another address": {
			fleet: fleetOf(reinstalled(4), standby()),
			want:  []string{"host2: it is in another cluster, which has no quorum"},
		},
		"with a new cluster of its own": {
			fleet: fleetOf(with(newHost(1, "id new\n"+ready, 1), func(h *host) { h.cluster[0].ID = "new" }), standby()),
			want:  []string{"host2: its cluster lists this host from before a reinstall"},
		},
		"a removed member returns": {
			fleet: fleetOf(newHost(2, ready, 2), newHost(1, ready, 1, 2)),
			want:  []string{"host1: it was removed from this cluster"},
		},
		"on a removed member": {
			fleet: fleetOf(newHost(1, ready, 1, 2), newHost(2, ready, 2)),
			want:  []string{"host2: its cluster has removed host1"},
		},
	} {
		t.Run(name, func(t *testing.T) { wantPlan(t, makePlan(test.fleet, request{version: version}), test.want...) })
	}
}

func TestPlanForDockerAPI(t *testing.T) {
	setTo := func(value string) string { return `setup {"docker_api":"` + value + "\"}\n" + ready }
	const sets = ": set up Docker, and set dockerapi to "
	usual := request{version: version}
	onAll := request{version: version, dockerAPI: true}

	f := fleetOf(newHost(1, setTo("workers"), 1, 3), newHost(2, ready))
	f.others = []*host{newHost(3, ready, 1, 3)}
	wantPlan(t, makePlan(f, usual), "host2"+sets+"workers", "host2: join")

	f.named[0] = newHost(2, setTo("false"))
	wantPlan(t, makePlan(f, usual), "host2: join")
	wantPlan(t, makePlan(f, onAll), "host2: its configuration file sets dockerapi to false")

	f.local = newHost(1, ready, 1, 3)
	f.named[0] = newHost(2, ready)
	wantPlan(t, makePlan(f, onAll), "host1"+sets+"true", "host2"+sets+"true", "host3"+sets+"true", "host2: join")

	f.others[0].err = errors.New("denied")
	wantPlan(t, makePlan(f, onAll), "host3: --docker-api needs its login")
}

func TestPlanForPlainFirewall(t *testing.T) {
	const opens = "host2? open TCP 2386-2388 and UDP 4786-4787 in its firewall rules to 192.0.2.1"
	r := request{version: version, packages: []packageFile{parsePackage("x.deb")}}

	f := fleetOf(newHost(1, ready, 1), newHost(2, "input-rules\n"+fresh))
	wantPlan(t, makePlan(f, r), "host2: install", "host2: enable", "host2: set up", opens, "host2: join")

	f.named[0] = newHost(2, "input-rules\n"+ready)
	f.named[0].portsChecked = true
	wantPlan(t, makePlan(f, r), "host2: join")
	f.named[0].portsClosed = true
	wantPlan(t, makePlan(f, r), opens, "host2: join")
}

// resolvingShell is a Shell whose logins all connect to the same endpoints.
type resolvingShell struct {
	Shell
	endpoints []netip.AddrPort
}

func (s resolvingShell) Resolve(context.Context, sshlogin.Target) []netip.AddrPort {
	return s.endpoints
}

func TestPlanBehindNAT(t *testing.T) {
	planFor := func(dialled ...netip.AddrPort) plan {
		f := fleetOf(newHost(1, ready), newHost(2, "client 203.0.113.1\nssh-port 22\nsource 10.0.0.2\n"+ready))
		f.findNATAddresses(t.Context(), resolvingShell{endpoints: dialled})
		return makePlan(f, request{version: version})
	}

	wantPlan(t, planFor(netip.MustParseAddrPort("203.0.113.2:22")),
		"host1? create the cluster as 203.0.113.1, which 1:1 NAT", "host2: join as 203.0.113.2")
	wantPlan(t, planFor(netip.MustParseAddrPort("203.0.113.2:2222")), "host2: it reaches 203.0.113.1 from the private")
	wantPlan(t, planFor(), "host1: SSH does not show") // through a jump host
}
