package doctor_test

import (
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/fixture"
)

func TestServiceWithoutAUsableBackend(t *testing.T) {
	h := diagtest.NewHost(t)
	for service, states := range map[string][]string{"sick": {"starting", "unhealthy"}, "new": {"starting"}, "half": {"", "unhealthy"}} {
		fixture.Must[*engine.Endpoint](t)(h.Engine.CreateEndpoint(t.Context(), engine.Endpoint{Name: service, NetworkID: h.Network.ID, Balanced: true}))
		for _, health := range states {
			name := service + "-" + health + "1"
			h.Join(t, engine.Sandbox{ContainerID: name, Runtime: cnm.Runtime{Health: health}}, engine.Endpoint{Name: name, NetworkID: h.Network.ID, Service: service})
		}
	}

	found := h.Examine(t)["service-backends"]
	if len(found) != 1 || !diagtest.HasFinding(found, httpapi.LevelWarning, `"sick.web" takes no connections: none of its 2 backends is ready, such as "sick-unhealthy1"`) {
		t.Errorf("want one warning, about the service sick: %+v", found)
	}
}
