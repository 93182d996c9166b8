package rig_test

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// markStopping marks a backend through a host's REST API, by the endpoint's name.
func markStopping(c *rig.Cluster, on *rig.Host, backend *rig.Container, body string) (report httpapi.StoppingReport) {
	c.T.Helper()
	status, answer := call(on, "POST", "/endpoints/"+backend.Endpoint.Name+"/stopping", body)
	if status != 200 {
		c.T.Fatal(answer)
	}
	must(c, json.Unmarshal([]byte(answer), &report))
	return report
}

func TestStoppingMark(t *testing.T) {
	runSite(t, func(s *site) {
		c, owner := s.c, s.worker.Host
		answerHosts(owner)
		green := s.other.MustAttach(s.network, engine.Endpoint{Name: "green", Service: "web"})
		c.Advance(time.Second)
		blue, visitor := owner.MustAttach(s.network, engine.Endpoint{Name: "blue", Service: "web"}), s.admin.MustAttach(s.network, engine.Endpoint{Name: "visitor"})
		c.Advance(5 * time.Second)
		vip := s.admin.Services(c.T.Context(), s.network.ID)[0].Addresses[0]
		want := func(when string, after time.Duration, served bool) {
			c.T.Helper()
			c.Advance(after)
			if got := slices.Contains(visitor.Backends(vip), addressOf(blue)); got != served {
				c.T.Fatalf("%s, the backend gets connections: %t", when, got)
			}
		}
		for _, on := range []*rig.Host{owner, s.admin.Host} {
			if report := markStopping(c, on, blue, ""); !report.Replaced || len(report.Unconfirmed)+len(report.Down) > 0 || !report.Until.IsZero() {
				c.T.Errorf("%s reports %+v", on, report)
			}
			want("after the mark", 0, false)
			want("without a lifetime", 2*time.Minute, false)
			must(c, request(on, "DELETE", "/endpoints/blue/stopping", ""))
			want("after the mark was cleared", time.Second, true)
		}

		markStopping(c, s.admin.Host, blue, `{"seconds": 10}`)
		c.Advance(5 * time.Second)
		markStopping(c, s.admin.Host, blue, `{"seconds": 10}`)
		want("after the mark was renewed", 8*time.Second, false)
		want("after its lifetime", 3*time.Second, true)
		markStopping(c, owner, blue, `{"seconds": 30}`)
		owner.Kill()
		owner.Start()
		want("after a restart of the daemon", 10*time.Second, false)
		want("after its lifetime and a restart", 21*time.Second, true)

		must(c, s.other.DisableMember(c.T.Context(), green.Endpoint))
		must(c, request(s.other.Host, "DELETE", "/endpoints/green/stopping", ""))
		if markStopping(c, owner, blue, "").Replaced {
			c.T.Error("a disabled backend has replaced the last one")
		}
	})
}

func TestStoppingNamesTheHostsThatDoNotConfirm(t *testing.T) {
	rig.Run(t, 0, func(c *rig.Cluster) {
		for range 3 {
			h := c.NewHost()
			h.Name = h.String()
			h.Start()
		}
		here, faulty, n := c.Hosts()[0], c.Hosts()[2], c.CreateNetwork("shop", true)
		blue, green := here.MustAttach(n, engine.Endpoint{Name: "blue", Service: "web"}), faulty.MustAttach(n, engine.Endpoint{Name: "green", Service: "web"})
		c.Advance(5 * time.Second)
		faulty.Uplink.SetLag(5 * time.Second)
		if report := markStopping(c, here, blue, ""); !slices.Equal(report.Unconfirmed, []string{faulty.Name}) {
			c.T.Errorf("beside a slow host: %+v", report)
		}
		faulty.Uplink.SetLag(0)
		c.Advance(30 * time.Second)
		if report := markStopping(c, here, blue, ""); len(report.Unconfirmed)+len(report.Down) > 0 {
			c.T.Errorf("after the host has caught up: %+v", report)
		}
		faulty.PowerOff()
		c.Advance(30 * time.Second)
		began := time.Now()
		if report := markStopping(c, here, blue, ""); len(report.Unconfirmed) > 0 || !slices.Equal(report.Down, []string{faulty.Name}) {
			c.T.Errorf("beside a host that is down: %+v", report)
		}
		wantRefusal(c, "answers no probes", request(here, "POST", "/endpoints/"+green.Endpoint.ID+"/stopping", ""))
		if took := time.Since(began); took > 100*time.Millisecond {
			c.T.Errorf("a host that is down cost %s of virtual time", took)
		}
	})
}
