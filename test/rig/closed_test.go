package rig_test

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

// Containers keep a local network when their host leaves. Those that the cluster's policies restricted are closed, each in its
// direction, until they stop.
func TestLeavingClosesRestrictedContainers(t *testing.T) {
	rig.RunDaemons(t, 2, func(c *rig.Cluster) {
		ctx, hosts := c.T.Context(), form(c)
		h := hosts[1]
		n := c.CreateNetwork("shop", true)
		egress, err := engine.NewEgressPolicy("out", "app=job", "192.0.2.9:443")
		must(c, err)
		must(c, errors.Join(h.CreatePolicy(ctx, n, allowApp("in", "admin", "web", 80)), h.CreatePolicy(ctx, n, egress)))
		local, err := h.CreateNetwork(ctx, engine.Network{Name: "local", Driver: "bridge", EnableIPv4: true})
		must(c, err)

		var all []*rig.Container
		for i, app := range []string{"admin", "job", "free"} {
			container := labelled(h, n, app, app)
			ep, err := h.CreateEndpoint(ctx, engine.Endpoint{Name: app, NetworkID: local.ID})
			must(c, err)
			must(c, h.Engine.Join(ctx, engine.Attachment{Endpoint: ep, Sandbox: container.Sandbox}))
			must(c, h.EditContainer(ctx, container.Sandbox, func(sb *engine.Sandbox, _ []*engine.Endpoint) {
				sb.PortBindings = []engine.PortBinding{{Protocol: 6, Port: 80, HostIP: netip.IPv4Unspecified(), HostPort: uint16(9000 + i)}}
			}))
			all = append(all, container)
		}
		want := func(when string, filters, blocked int) {
			t.Helper()
			if got := [2]int{countIntents(h, netstate.FilterClients), countIntents(h, netstate.Egress)}; got != [2]int{filters, blocked} {
				t.Errorf("%s, the host filters %d ports and the egress of %d links, want %d and %d", when, got[0], got[1], filters, blocked)
			}
			must(c, h.Drift())
		}

		_, err = h.Membership().Leave(ctx, false)
		wantRefusal(c, `container "admin", container "free", container "job"`, err)
		if text := err.Error(); strings.Index(text, "dnet compose up") > strings.Index(text, "--force") || !strings.Contains(text, "compose.hosts") {
			t.Errorf("the steps do not come before --force: %s", text)
		}

		left, err := h.Membership().DisconnectAndLeave(ctx)
		must(c, err)
		const lost = " lost its policies when this host left the cluster; until it stops, it "
		if text := `container "admin"` + lost + "accepts no connections at published ports (9000/tcp)\n" +
			`container "job"` + lost + "opens no connections"; left.Warning != text {
			t.Errorf("leave says:\n%s\nwant:\n%s", left.Warning, text)
		}
		want("after leaving", 1, 1)

		h.Kill()
		h.Start()
		c.Advance(time.Second)
		want("after a restart", 1, 1)

		for _, container := range all {
			stop(c, container)
		}
		want("after the containers have stopped", 0, 0)
	})
}
