package rig_test

import (
	"maps"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

func TestLocalPortsStayOnTheirHost(t *testing.T) {
	runPorts(t, func(l portLab, h1, h2 *rig.Host) {
		draft := rig.Overlay("front", false)
		draft.Internal = false // or no published port leads to its backends
		var err error
		l.shop, err = h1.CreateNetwork(l.T.Context(), draft)
		must(l.Cluster, err)
		l.Advance(time.Second)
		start := func(h *rig.Host, name, service string) *rig.Container {
			return h.MustAttach(l.shop, engine.Endpoint{Name: name, Service: service, IngressPorts: servicePorts(8080), PublishLocal: true})
		}
		wantBackends := func(when string, want map[string]int) {
			l.T.Helper()
			l.Advance(time.Second)
			if got, _ := h1.PublishedAt(netstate.SCTP, 8080, false); !maps.Equal(got.Ready, want) {
				l.T.Errorf("%s: the port's backends are %v, want %v", when, got.Ready, want)
			}
		}
		first, second := start(h1, "web-1", "web"), start(h1, "web-2", "web")
		h2.MustAttach(l.shop, engine.Endpoint{Name: "web-3", Service: "web"})
		l.wantHolder("on its host", "web", h1)
		l.wantHolder("on the other host", "", h2)
		wantBackends("with two local backends", map[string]int{"": 2})

		other := start(h2, "admin-1", "admin")
		l.wantHolder("beside a service with the same port on the other host", "web", h1)
		l.wantHolder("on that service's host", "admin", h2)
		l.stop(other)

		waiting := start(h1, "app-1", "app")
		l.wantHolder("beside a rival on its host", "web", h1)
		l.stop(first)
		l.stop(second)
		l.wantHolder("after its last local backend", "app", h1)
		l.wantHolder("on the other host, after the rival", "", h2)

		l.start(h2, l.shop, "app")
		wantBackends("while the service gets a second host", map[string]int{"": 1, h2.ID(): 1})
		l.stop(waiting)
		l.wantHolder("once the ports are those of all hosts", "app")
	})
}
