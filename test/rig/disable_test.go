package rig_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

// slowVIPs makes each write of a container's VIP rules take 100 ms of virtual time, and returns the count of those that have ended.
func slowVIPs(c *rig.Cluster) *atomic.Int64 {
	written := new(atomic.Int64)
	c.OnApply(func(_ *rig.Host, changes netstate.Changes) {
		if slices.ContainsFunc(changes, func(change netstate.Change) bool { _, is := change.Object.(netstate.Balancers); return is }) {
			time.Sleep(100 * time.Millisecond)
			written.Add(1)
		}
	})
	return written
}

func TestDisableReturnsAfterTheClientsRules(t *testing.T) {
	rig.Run(t, 1, func(c *rig.Cluster) {
		h, n := c.Hosts()[0], c.CreateNetwork("shop", true)
		blue := h.MustAttach(n, engine.Endpoint{Name: "blue", Service: "web"})
		h.MustAttach(n, engine.Endpoint{Name: "green", Service: "web"})
		h.MustAttach(n, engine.Endpoint{Name: "visitor"})
		c.Advance(5 * time.Second)
		written := slowVIPs(c)
		if err := h.DisableMember(c.T.Context(), blue.Endpoint); err != nil || written.Load() != 3 {
			c.T.Errorf("got the error %v, and new rules in %d of 3 containers", err, written.Load())
		}
	})
}

func TestDisableReturnsAfterOtherHostsKnow(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		here, there, n := c.Hosts()[0], c.Hosts()[1], c.CreateNetwork("shop", true)
		blue := here.MustAttach(n, engine.Endpoint{Name: "blue", Service: "web"})
		here.MustAttach(n, engine.Endpoint{Name: "green", Service: "web"})
		visitor := there.MustAttach(n, engine.Endpoint{Name: "visitor"})
		c.Advance(5 * time.Second)
		vip := here.Services(c.T.Context(), n.ID)[0].Addresses[0]
		there.Uplink.SetLag(300 * time.Millisecond)
		written := slowVIPs(c)
		must(c, here.DisableMember(c.T.Context(), blue.Endpoint))
		if written.Load() != 3 {
			c.T.Errorf("%d of 3 containers have new rules", written.Load())
		}
		if backends := visitor.Backends(vip); len(backends) == 0 || slices.Contains(backends, addressOf(blue)) {
			c.T.Errorf("the other host still balances over %v", backends)
		}
	})
}

// A host without containers acknowledges nothing, but forwards a published port. It cannot make up for an acknowledgement that it once missed.
func TestDisableReturnsAfterOtherHostsPorts(t *testing.T) {
	for _, missed := range []bool{false, true} {
		runRestart(t, func(l portLab, hosts []*rig.Host) {
			blue, _, front := l.start(hosts[0], l.shop, "web"), l.start(hosts[1], l.shop, "web"), hosts[2]
			if missed {
				visitor := front.MustAttach(l.shop, engine.Endpoint{Name: "visitor"})
				l.Advance(time.Second)
				front.Stop()
				blue.Host.MustAttach(l.shop, engine.Endpoint{Name: "unseen"})
				front.Start()
				l.stop(visitor)
			}
			l.Advance(5 * time.Second)
			front.Uplink.SetLag(300 * time.Millisecond)
			before := takers(front)
			must(l.Cluster, blue.Host.DisableMember(l.T.Context(), blue.Endpoint))
			if after := takers(front); len(before) != 2 || len(after) != 1 {
				l.T.Errorf("missed %t: %s sent connections to the hosts %v, and now sends them to %v", missed, front, before, after)
			}
		})
	}
}

func TestDisableWaitsOnceForAStoppedDaemon(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		here, there, n := c.Hosts()[0], c.Hosts()[1], c.CreateNetwork("shop", true)
		blue := here.MustAttach(n, engine.Endpoint{Name: "blue", Service: "web", IngressPorts: servicePorts(8080)})
		green := here.MustAttach(n, engine.Endpoint{Name: "green", Service: "web"})
		there.MustAttach(n, engine.Endpoint{Name: "visitor"})
		c.Advance(5 * time.Second)
		there.Kill()
		disable := func(backend *rig.Container) time.Duration {
			began := time.Now()
			must(c, here.DisableMember(c.T.Context(), backend.Endpoint))
			return time.Since(began)
		}
		if first, second := disable(blue), disable(green); first > 2*time.Second || second > 100*time.Millisecond {
			c.T.Errorf("the first backend took %s, and the second %s", first, second)
		}
	})
}

func TestBackendOfAnotherHost(t *testing.T) {
	runSite(t, func(s *site) {
		c, owner := s.c, s.other
		answerHosts(owner.Host)
		backend := owner.MustAttach(s.network, engine.Endpoint{Name: "blue", Service: "web"})
		c.Advance(time.Second)
		path := "/endpoints/" + backend.Endpoint.ID
		for _, step := range []struct{ action, body, want string }{
			{"disable", "", httpapi.MemberDisabled}, {"enable", "", httpapi.MemberReady}, {"drain", `{"seconds": 0}`, httpapi.MemberDrained},
		} {
			wantRefusal(c, "worker", request(s.worker.Host, "POST", path+"/"+step.action, step.body))
			must(c, request(s.admin.Host, "POST", path+"/"+step.action, step.body))
			_, answer := call(s.admin.Host, "GET", path+"/membership", "")
			if disabled := owner.View().Endpoint(backend.Endpoint.ID).Disabled; disabled == (step.action == "enable") || !strings.Contains(answer, step.want) {
				c.T.Errorf("after %s, disabled is %t and the state %s", step.action, disabled, answer)
			}
		}
		wantRefusal(c, "want 0 to", request(s.admin.Host, "POST", path+"/drain", `{"seconds": -1}`))
		owner.Kill()
		wantRefusal(c, "does not answer", request(s.admin.Host, "POST", path+"/enable", ""))
	})
}

// disable disables a backend through a host's REST API, and returns the hosts that the response reports as unconfirmed.
func disable(c *rig.Cluster, on *rig.Host, backend *rig.Container) (named []*rig.Host) {
	c.T.Helper()
	status, answer := call(on, "POST", "/endpoints/"+backend.Endpoint.ID+"/disable", "")
	if status != 200 {
		c.T.Fatal(answer)
	}
	return slices.DeleteFunc(slices.Clone(c.Hosts()), func(h *rig.Host) bool { return !strings.Contains(answer, `host \"`+h.Name+`\" has not confirmed`) })
}

func TestDisableNamesTheHostsThatDoNotConfirm(t *testing.T) {
	rig.Run(t, 0, func(c *rig.Cluster) {
		for range 3 {
			h := c.NewHost()
			h.Name = h.String()
			h.Start()
		}
		here, sound, faulty, n := c.Hosts()[0], c.Hosts()[1], c.Hosts()[2], c.CreateNetwork("shop", true)
		answerHosts(here)
		blue := here.MustAttach(n, engine.Endpoint{Name: "blue", Service: "web"})
		sound.MustAttach(n, engine.Endpoint{Name: "green", Service: "web"})
		faulty.MustAttach(n, engine.Endpoint{Name: "visitor"})
		want := func(when string, on *rig.Host, hosts ...*rig.Host) {
			c.T.Helper()
			must(c, here.EnableMember(c.T.Context(), blue.Endpoint))
			c.Advance(30 * time.Second)
			if got := disable(c, on, blue); !slices.Equal(got, hosts) {
				c.T.Errorf("%s, %s names %v; want %v", when, on, got, hosts)
			}
		}
		want("at first", here)
		stalled := make(chan struct{})
		c.OnApply(func(h *rig.Host, _ netstate.Changes) {
			if h == faulty {
				<-stalled
			}
		})
		want("while its rules stall", here, faulty)
		close(stalled)
		faulty.Uplink.SetLag(5 * time.Second)
		want("while it lags", sound, faulty)
		faulty.Kill()
		want("while its daemon is down", here, faulty)
		faulty.Uplink.SetLag(300 * time.Millisecond)
		faulty.Start()
		want("after its restart", here)
		c.Store.SetQuorum(false)
		want("without quorum", here, sound, faulty)
	})
}

func TestDisableReadsTheSameInALargeNetwork(t *testing.T) {
	rig.Run(t, 3, func(c *rig.Cluster) {
		here, there, idle := c.Hosts()[0], c.Hosts()[1], c.Hosts()[2]
		draft := rig.Overlay("app", true)
		draft.IPAM.IPv4 = []cnm.PoolConfig{{Pool: netip.MustParsePrefix("10.7.0.0/16")}}
		n, err := here.CreateNetwork(c.T.Context(), draft)
		must(c, err)
		blue := here.MustAttach(n, engine.Endpoint{Name: "blue", Service: "web", IngressPorts: servicePorts(8080)})
		c.Advance(time.Second)
		there.MustAttach(n, engine.Endpoint{Name: "green", Service: "web"})
		seed := idle.MustAttach(n, engine.Endpoint{Name: "seed"})
		c.Advance(time.Minute)
		idle.PowerOff()
		like, count := here.Places(n.ID)[seed.Endpoint.ID], 0
		beside := func(endpoints int) string {
			putCopies(c, like, count+1, endpoints)
			count = endpoints
			must(c, here.EnableMember(c.T.Context(), blue.Endpoint))
			c.Advance(2*time.Minute + 123*time.Millisecond) // between the periodic reads
			here.Uplink.TakeTraffic()
			there.Uplink.TakeTraffic()
			unconfirmed, err := here.SetMember(c.T.Context(), "disable", blue.Endpoint, cnm.Membership{Disabled: true})
			if err != nil || !slices.Equal(unconfirmed, []string{idle.ID()}) {
				c.T.Fatalf("the hosts %v have not confirmed: %v", unconfirmed, err)
			}
			c.Advance(0)
			return fmt.Sprint(here.Uplink.TakeTraffic().Reads, " and ", there.Uplink.TakeTraffic().Reads)
		}
		if few, many := beside(100), beside(2000); few != many {
			c.T.Errorf("the hosts read %s records beside 2,000 endpoints, and %s beside 100", many, few)
		}
	})
}
