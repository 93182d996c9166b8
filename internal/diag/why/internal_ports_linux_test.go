package why_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
)

func TestPortOnAnInternalNetwork(t *testing.T) {
	h := diagtest.NewHost(t)
	back := h.CreateNetwork(t, engine.Network{Name: "back", Internal: true})
	h.Join(t,
		engine.Sandbox{ContainerID: "db", Runtime: cnm.Runtime{ID: "1234", Name: "shop-db-1", UnsettledPorts: true}},
		engine.Endpoint{Name: "db", NetworkID: back.ID})
	options := h.Options()
	options.RequestedPorts = func(context.Context, string) []cnm.PortBinding {
		return []cnm.PortBinding{diagtest.Binding(netstate.TCP, "", 5432, 5432)}
	}

	for port, isRequested := range map[int]bool{5432: true, 5433: false} {
		e, err := why.Explain(t.Context(), options, "outside", "host", port, "tcp")
		got := fmt.Sprintln(diagtest.FormatSteps(e), e.Next, err)
		namesCause := strings.Contains(got, "shop-db-1") && strings.Contains(e.Next, "not internal")
		if e.Allowed || namesCause != isRequested {
			t.Errorf("port %d:\n%s", port, got)
		}
	}
}
