package rig_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

// Docker cleans up after a container as soon as it has left, so its published port must be updated by then.
func TestLeaveWaitsForPublishedPorts(t *testing.T) {
	runPorts(t, func(l portLab, h1, _ *rig.Host) {
		draft := rig.Overlay("front", false)
		draft.Internal = false // or no published port leads to its backends
		network, err := h1.CreateNetwork(l.T.Context(), draft)
		must(l.Cluster, err)

		var backends []*rig.Container
		for i := range 10 {
			backends = append(backends, h1.MustAttach(network, engine.Endpoint{Name: fmt.Sprint("web-", i), Service: "web", IngressPorts: servicePorts(8080)}))
		}

		for i, c := range backends[1:] {
			l.Advance(time.Second)
			must(l.Cluster, h1.Leave(l.T.Context(), c.Endpoint, c.Sandbox))

			port, _ := h1.PublishedAt(netstate.SCTP, 8080, false)
			if got, want := port.Ready[""], len(backends)-i-1; got != want {
				l.T.Errorf("after %s has left, the port has %d backends, want %d", c, got, want)
			}
		}
	})
}
