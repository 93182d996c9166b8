package doctor_test

import (
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/engine"
)

func TestDoctorExplainsDroppedSources(t *testing.T) {
	p := diagtest.NewHost(t)
	for name, options := range map[string]map[string]string{
		"plain":   nil,
		"allowed": {"com.docker.network.endpoint.allowed_addresses": "10.9.9.9"},
		"router":  {"com.docker.network.endpoint.source_check": "false"},
	} {
		sb, _ := p.Join(t, engine.Sandbox{ContainerID: name}, engine.Endpoint{Name: name, NetworkID: p.Network.ID, Options: options})
		diagtest.Shell(t, p.Engine.Key(sb), "ip address add 10.9.9.9/32 dev eth0")
	}
	if found := p.Examine(t)["source-check"]; len(found) != 1 || !diagtest.HasFinding(found, httpapi.LevelWarning, `"plain" has the extra address 10.9.9.9 on eth0`) {
		t.Errorf("got %+v", found)
	}
}
