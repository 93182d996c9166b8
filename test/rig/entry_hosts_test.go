package rig_test

import (
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

func TestReservationLimitsTheEntryHosts(t *testing.T) {
	runPorts(t, func(l portLab, h1, h2 *rig.Host) {
		reserve := func(service string, hosts ...string) {
			must(l.Cluster, h1.ReserveService(l.T.Context(), l.shop, service, cnm.Reservation{Owner: service, Hosts: hosts}))
			l.Advance(time.Second)
		}
		wantOpen := func(when string, h *rig.Host, want string) {
			l.T.Helper()
			got, _ := h.PublishedAt(netstate.SCTP, 8080, false)
			if got.Closed {
				got.Service = ""
			}
			if got.Service != want || len(got.Conflicts) > 0 {
				l.T.Errorf("%s: %s publishes the port for %q, want %q; the conflicts are %v", when, h, got.Service, want, got.Conflicts)
			}
		}

		reserve("prod", h1.ID())
		l.start(h1, l.shop, "prod")
		wantOpen("on its host", h1, "prod")
		wantOpen("on another host", h2, "")

		reserve("prod", h1.ID(), h2.ID())
		wantOpen("on a new entry host", h2, "prod")

		reserve("prod", h1.ID())
		reserve("staging", h2.ID())
		staging := l.start(h2, l.shop, "staging")
		wantOpen("beside staging", h1, "prod")
		wantOpen("on staging's host", h2, "staging")

		l.stop(staging)
		l.Advance(2 * portKeepTime)
		wantOpen("after staging has stopped", h2, "")
	})
}
