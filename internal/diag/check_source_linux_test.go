package diag_test

import (
	"testing"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
)

func TestDoctorExplainsDroppedSources(t *testing.T) {
	p := newHost(t)
	for name, options := range map[string]map[string]string{
		"plain":   nil,
		"allowed": {"com.docker.network.endpoint.allowed_addresses": "10.9.9.9"},
		"router":  {"com.docker.network.endpoint.source_check": "false"},
	} {
		sb, _ := p.join(t, engine.Sandbox{ContainerID: name}, engine.Endpoint{Name: name, NetworkID: p.network.ID, Options: options})
		sh(t, p.engine.Key(sb), "ip address add 10.9.9.9/32 dev eth0")
	}
	if found := p.examine(t)["source-check"]; len(found) != 1 || !has(found, httpapi.LevelWarning, `"plain" has the extra address 10.9.9.9 on eth0`) {
		t.Errorf("got %+v", found)
	}
}
