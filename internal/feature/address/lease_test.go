package address

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/feature/event"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/registry/providers"
	"github.com/docker/libnetwork/internal/util/faketime"
	"github.com/docker/libnetwork/internal/util/undo"
)

// lender grants leases of 100 seconds, and says what it was asked.
type lender struct {
	cnm.IPAM
	mu     sync.Mutex
	asked  []string
	answer error // instead of a lease that is prolonged
	next   int
}

func (l *lender) Lease(_ context.Context, lease cnm.Lease) (cnm.Lease, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	what := "new"
	if lease.Server.IsValid() {
		what = "prolong " + lease.Address.Addr().String()
		if l.answer != nil {
			l.asked = append(l.asked, what+": "+string(cnm.KindOf(l.answer)))
			return cnm.Lease{}, l.answer
		}
	} else {
		l.next++
		lease.Address = netip.MustParsePrefix(fmt.Sprintf("192.0.2.%d/24", 10+l.next))
	}
	l.asked = append(l.asked, what)
	now := time.Now()
	lease.Server = netip.MustParseAddr("192.0.2.2")
	lease.Renew, lease.Rebind, lease.End = now.Add(50*time.Second), now.Add(87*time.Second), now.Add(100*time.Second)
	return lease, nil
}

func (l *lender) Return(_ context.Context, lease cnm.Lease) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.asked = append(l.asked, "return "+lease.Address.Addr().String())
	return nil
}

func (l *lender) answers(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.answer = err
}

// heard returns what was asked since the last call.
func (l *lender) heard() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := strings.Join(l.asked, ", ")
	l.asked = nil
	return out
}

// scene is a feature over records in memory.
type scene struct {
	*Feature
	*lender
	records *core.Core
}

// events returns the details of the events about leases.
func (s *scene) events() (out []string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Nanosecond)
	defer cancel()
	for e := range s.Events.Read(ctx, 0) {
		out = append(out, e.Detail)
	}
	return out
}

// onLAN is a driver whose endpoints are on the LAN of the DHCP server.
type onLAN struct{ cnm.Driver }

func (onLAN) Plan(*cnm.Network) (cnm.Plan, error) {
	return cnm.Plan{Segment: cnm.Segment{Link: "eth0"}}, nil
}

func newScene() *scene {
	log := slog.New(slog.DiscardHandler)
	s := &scene{lender: &lender{}, records: core.New(kerneltest.NewFake(), memory.New(), log)}
	drivers := &providers.Set{Drivers: map[string]cnm.Driver{"": onLAN{}}, IPAMs: map[string]cnm.IPAM{cnm.DHCP: s.lender}}
	s.Feature = New(Options{Core: s.records, Drivers: drivers, Host: "here", Events: event.New(), Log: log})
	subnet := cnm.Subnet{Pool: cnm.Pool{ID: "p", Prefix: netip.MustParsePrefix("192.0.2.0/24")}, Gateway: netip.MustParsePrefix("192.0.2.1/24")}
	s.records.Learn(&cnm.Change{Networks: []cnm.Pair[cnm.Network]{{Is: &cnm.Network{ID: "n", Name: "lan", IPAM: cnm.IPAMConfig{Driver: "dhcp"}, Subnets4: []cnm.Subnet{subnet}}}}})
	return s
}

func (s *scene) commit(t *testing.T, was, is *cnm.Endpoint) {
	t.Helper()
	var u undo.Stack
	change := &cnm.Change{Endpoints: []cnm.Pair[cnm.Endpoint]{{Was: was, Is: is}}}
	if err := s.Reserve(t.Context(), &u, s.records.View(), change); err != nil {
		t.Fatal(err)
	}
	s.records.Learn(change)
	s.Follow(t.Context(), s.records.View(), change)
}

func (s *scene) want(t *testing.T, when, asked string) {
	t.Helper()
	if got := s.heard(); got != asked {
		t.Errorf("%s: the server was asked to %q, want %q", when, got, asked)
	}
}

func TestLeasesInTime(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		s := newScene()
		ctx, cancel := context.WithCancel(t.Context())
		var keeping sync.WaitGroup
		keeping.Go(func() { s.KeepLeases(ctx) })
		web := &cnm.Endpoint{ID: "1", Name: "web", NetworkID: "n"}
		s.commit(t, nil, web)
		s.want(t, "at first", "new")
		time.Sleep(51 * time.Second)
		s.want(t, "after half of the time", "prolong 192.0.2.11")

		s.answers(cnm.E("", cnm.Timeout, errors.New("silence")))
		time.Sleep(98 * time.Second)
		if got := s.heard(); strings.Count(got, "timeout") < 3 || len(s.events()) != 0 {
			t.Errorf("while the server is away: %q, told %q", got, s.events())
		}
		time.Sleep(5 * time.Minute)
		if now := s.records.View().Endpoint("1"); !now.Lease.Ended(time.Now()) || len(s.events()) != 1 || !strings.Contains(s.events()[0], "has ended") {
			t.Errorf("after the end: told %q, lease %+v", s.events(), now.Lease)
		}
		s.heard()
		s.answers(nil)
		time.Sleep(endedRetry)
		s.want(t, "when the server is back", "prolong 192.0.2.11")

		s.answers(cnm.E("", cnm.Forbidden, errors.New("no")))
		time.Sleep(51 * time.Second)
		s.want(t, "refused", "prolong 192.0.2.11: forbidden, new")
		web = s.records.View().Endpoint("1")
		if web.IPv4.String() != "192.0.2.12/24" || len(s.events()) != 3 {
			t.Errorf("after a refusal: address %s, told %q", web.IPv4, s.events())
		}
		s.answers(nil)

		s.commit(t, web, nil)
		time.Sleep(leaseGracePeriod / 2)
		again := &cnm.Endpoint{ID: "2", Name: "web", NetworkID: "n"}
		s.commit(t, nil, again)
		s.want(t, "made again", "prolong 192.0.2.12")
		if again.IPv4 != web.IPv4 || again.MAC != web.MAC {
			t.Errorf("the address was %s at %s, and is %s at %s", web.IPv4, web.MAC, again.IPv4, again.MAC)
		}
		s.commit(t, again, nil)
		time.Sleep(2 * leaseGracePeriod)
		s.want(t, "gone", "return 192.0.2.12")

		s.commit(t, nil, &cnm.Endpoint{ID: "3", Name: "db", NetworkID: "n"})
		s.commit(t, s.records.View().Endpoint("3"), nil)
		s.heard()
		cancel()
		keeping.Wait()
		s.want(t, "at the end", "return 192.0.2.13")
	})
}

// TestLeasesOfNamesakes: an endpoint that was renamed keeps its lease, and the next one of its former name has another. An
// address that the server lends twice is refused.
func TestLeasesOfNamesakes(t *testing.T) {
	s := newScene()
	first := &cnm.Endpoint{ID: "1", Name: "web", NetworkID: "n"}
	s.commit(t, nil, first)
	renamed := *first
	renamed.Name = "old"
	s.commit(t, first, &renamed)
	second := &cnm.Endpoint{ID: "2", Name: "web", NetworkID: "n"}
	s.commit(t, nil, second)
	if second.Lease.ClientID == first.Lease.ClientID || second.MAC == first.MAC || second.IPv4 == first.IPv4 {
		t.Errorf("leases %+v and %+v", first.Lease, second.Lease)
	}
	s.next = 0
	var u undo.Stack
	change := &cnm.Change{Endpoints: []cnm.Pair[cnm.Endpoint]{{Is: &cnm.Endpoint{ID: "3", Name: "db", NetworkID: "n"}}}}
	if err := s.Reserve(t.Context(), &u, s.records.View(), change); !errors.Is(err, cnm.Conflict) {
		t.Errorf("an address that is lent twice: %v", err)
	}
}

// TestRejoin: the address of an endpoint that comes into a container again is made sure of, if its lease was to be renewed
// meanwhile. Without a server it still is the endpoint's until the lease ends.
func TestRejoin(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		s := newScene()
		ep := &cnm.Endpoint{ID: "1", Name: "web", NetworkID: "n"}
		s.commit(t, nil, ep)
		join := func(when, asked string) error {
			t.Helper()
			was := s.records.View().Endpoint("1")
			is := *was
			is.SandboxID = when
			var u undo.Stack
			change := &cnm.Change{Endpoints: []cnm.Pair[cnm.Endpoint]{{Was: was, Is: &is}}}
			err := s.Reserve(t.Context(), &u, s.records.View(), change)
			s.want(t, when, asked)
			if err == nil {
				s.records.Learn(change)
			}
			return err
		}
		s.want(t, "made", "new")
		for _, step := range []struct {
			when, asked string
			later       time.Duration
			answer      error
			refused     bool
		}{
			{"at once", "", 0, nil, false},
			{"after a while", "prolong 192.0.2.11", 60 * time.Second, nil, false},
			{"without a server", "prolong 192.0.2.11: timeout", 60 * time.Second, cnm.E("", cnm.Timeout, nil), false},
			{"after the end", "prolong 192.0.2.11: timeout", 60 * time.Second, cnm.E("", cnm.Timeout, nil), true},
			{"with another address", "prolong 192.0.2.11: forbidden, new", 0, cnm.E("", cnm.Forbidden, nil), false},
		} {
			time.Sleep(step.later)
			s.answers(step.answer)
			if err := join(step.when, step.asked); (err != nil) != step.refused {
				t.Errorf("%s: %v", step.when, err)
			}
		}
		if now := s.records.View().Endpoint("1"); now.IPv4.String() != "192.0.2.12/24" {
			t.Errorf("the address is %s", now.IPv4)
		}
	})
}

func TestLeasesCarryTheContainersName(t *testing.T) {
	id := strings.Repeat("0123456789abcdef", 4)
	for runtime, test := range map[string]struct{ container, label, name, clientID, hostName string }{
		"podman":                      {id, cnm.LabelPodmanName, "db", "lan/db/here", "db"},
		"nerdctl":                     {"default-" + id, cnm.LabelCNIName, "mail", "lan/mail/here", "mail"},
		"nerdctl without a host name": {"default-" + id, cnm.LabelCNIName, id[:12], "lan/ID-eth0/here", id[:12]},
		"ctr":                         {"default-queue", "", "", "lan/ID-eth0/here", "queue"},
		"CNI without a name":          {id, "", "", "lan/ID-eth0/here", ""},
	} {
		s := newScene()
		labels := map[string]string{cnm.LabelCNIContainer: test.container, test.label: test.name}
		first := &cnm.Endpoint{ID: "1", Name: "ID-eth0", NetworkID: "n", Anonymous: true, Labels: labels}
		s.commit(t, nil, first)
		if lease := first.Lease; lease.ClientID != test.clientID || lease.HostName != test.hostName {
			t.Errorf("%s: got client ID %q and host name %q, want %q and %q", runtime, lease.ClientID, lease.HostName, test.clientID, test.hostName)
		}

		namesake := &cnm.Endpoint{ID: "2", Name: "other-eth0", NetworkID: "n", Anonymous: true, Labels: labels}
		s.commit(t, nil, namesake)
		if namesake.Lease.ClientID == first.Lease.ClientID || namesake.MAC == first.MAC {
			t.Errorf("%s: two containers of one name share the client ID %q or a MAC address", runtime, first.Lease.ClientID)
		}
	}
}

func TestRecreatedContainerKeepsItsLease(t *testing.T) {
	s := newScene()
	create := func(id string) *cnm.Endpoint {
		labels := map[string]string{cnm.LabelCNIContainer: id, cnm.LabelPodmanName: "broker"}
		ep := &cnm.Endpoint{ID: id, Name: id + "-eth0", NetworkID: "n", Anonymous: true, Labels: labels}
		s.commit(t, nil, ep)
		return ep
	}

	first := create("1")
	s.commit(t, first, nil)
	if second := create("2"); second.IPv4 != first.IPv4 || second.MAC != first.MAC {
		t.Errorf("it had %s and %s, and has %s and %s", first.IPv4, first.MAC, second.IPv4, second.MAC)
	}
}

func TestLeaseOfAnEarlierReleaseKeepsItsID(t *testing.T) {
	s := newScene()
	lease := &cnm.Lease{ClientID: "lan/1-eth0/here", Address: netip.MustParsePrefix("192.0.2.9/24"), Server: netip.MustParseAddr("192.0.2.2")}
	ep := &cnm.Endpoint{
		ID: "1", Name: "1-eth0", NetworkID: "n", Anonymous: true, IPv4: lease.Address, Lease: lease,
		Labels: map[string]string{cnm.LabelCNIContainer: "1", cnm.LabelPodmanName: "broker"},
	}
	s.records.Learn(&cnm.Change{Endpoints: []cnm.Pair[cnm.Endpoint]{{Is: ep}}})

	renewed, err := s.renewed(t.Context(), s.lender, s.records.View().Network("n"), ep)
	if err != nil || renewed.ClientID != lease.ClientID || renewed.Address != lease.Address {
		t.Errorf("the renewal gives %+v: %v", renewed, err)
	}
}
