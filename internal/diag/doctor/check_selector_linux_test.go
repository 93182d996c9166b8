package doctor_test

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/fixture"
)

func TestSelectorAdviceIgnoresNames(t *testing.T) {
	p := diagtest.NewHost(t)
	fixture.OK(t, p.Engine.CreatePolicy(t.Context(), p.Network, fixture.Must[engine.Policy](t)(engine.NewPolicy("odd", "note=hosts file", nil))))
	fixture.OK(t, p.Engine.CreatePolicy(t.Context(), p.Engine.View().Network(p.Network.ID), fixture.Must[engine.Policy](t)(engine.NewEgressPolicy("out", "name=web", "host.docker.internal"))))
	found := p.Examine(t)["policy-selectors"]
	for _, f := range found {
		if strings.Contains(f.Fix, "add the address") != strings.Contains(f.Message, "host.docker.internal") || len(found) != 2 {
			t.Errorf("wrong advice in %+v", found)
		}
	}
}
