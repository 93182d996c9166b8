package rig_test

import (
	"maps"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

// The first host has the container that declares port 8080, and the second another backend of its service.
func TestWherePublishedPortsLead(t *testing.T) {
	byAlias := engine.Endpoint{Name: "other", MyAliases: []string{"web"}}
	byName := engine.Endpoint{Name: "other", Service: "web"}
	withPort := func(port uint16) engine.Endpoint {
		return engine.Endpoint{Name: "other", Service: "web", IngressPorts: servicePorts(port)}
	}
	created := &engine.Endpoint{Name: "web", Balanced: true}
	published := &engine.Endpoint{Name: "web", Balanced: true, IngressPorts: servicePorts(8080)}

	for name, test := range map[string]struct {
		compose bool
		service *engine.Endpoint
		other   engine.Endpoint
		reached bool
	}{
		"Compose, alias":                {compose: true, other: byAlias},
		"Compose, alias and options":    {compose: true, service: created, other: byAlias},
		"Compose, no port":              {compose: true, other: byName},
		"Compose, another port":         {compose: true, other: withPort(8081)},
		"Compose, replica":              {compose: true, other: withPort(8080), reached: true},
		"Compose, the service has port": {compose: true, service: published, other: byAlias, reached: true},
		"alias":                         {other: byAlias},
		"alias of a created service":    {service: created, other: byAlias, reached: true},
		"explicit backend":              {other: byName, reached: true},
	} {
		t.Run(name, func(t *testing.T) {
			runPorts(t, func(l portLab, h1, h2 *rig.Host) {
				draft := rig.Overlay("front", false)
				draft.Internal = false
				n, err := h1.CreateNetwork(l.T.Context(), draft)
				must(l.Cluster, err)
				if test.service != nil {
					service := *test.service
					service.NetworkID = n.ID
					_, err = h1.CreateEndpoint(l.T.Context(), service)
					must(l.Cluster, err)
				}
				l.Advance(time.Second)

				own := h1.MustAttach(n, engine.Endpoint{Name: "own", Service: "web", IngressPorts: servicePorts(8080)})
				h2.MustAttach(n, test.other)
				if test.compose {
					must(l.Cluster, h1.EditContainer(l.T.Context(), own.Sandbox, func(sb *engine.Sandbox, _ []*engine.Endpoint) {
						sb.Runtime.Labels = map[string]string{"com.docker.compose.config-hash": "1"}
					}))
				}
				l.Advance(time.Second)

				for h, ids := range map[*rig.Host][2]string{h1: {"", h2.ID()}, h2: {h1.ID(), ""}} {
					want := map[string]int{ids[0]: 1}
					if test.reached {
						want[ids[1]] = 1
					}
					if got, _ := h.PublishedAt(netstate.SCTP, 8080, false); !maps.Equal(got.Ready, want) {
						l.T.Errorf("the port's backends are %v, want %v", got.Ready, want)
					}
				}
			})
		})
	}
}
