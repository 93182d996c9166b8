package bridge_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/types"
)

// TestGarbageHoldsAPort: a process was killed after it had committed that another endpoint
// publishes a port, and that the one before is deleted. What that one left has the port
// still when the next process comes.
func TestGarbageHoldsAPort(t *testing.T) {
	for _, backend := range []string{config.FirewallNFTables, config.FirewallIPTablesNFT} {
		t.Run(backend, func(t *testing.T) {
			kerneltest.RequireRoot(t)
			s := fixture.NewScratch(t)
			c := s.Open(t, config.OptionFirewallBackend(backend))
			n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
			sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("one", libnetwork.OptionPortMapping([]types.PortBinding{{Proto: types.TCP, Port: 80, HostPort: 8080}})))
			ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("one"))
			fixture.OK(t, ep.Join(sb))
			c.Stop()
			exchange(t, s, c.ID()[:12], backend, "endpoint/"+ep.ID())
			c = s.Open(t, config.OptionFirewallBackend(backend))
			fixture.WantRecordsOnly(t, s, c)
			for _, sb := range c.Sandboxes() {
				fixture.OK(t, sb.Delete())
			}
			fixture.OK(t, fixture.Must[libnetwork.Network](t)(c.NetworkByName("web")).Delete())
			s.WantEmpty(t)
		})
	}
}

// exchange makes what an owner publishes be published by one that has no record, with
// another target.
func exchange(t *testing.T, s fixture.Scratch, instance, backend, owner string) {
	t.Helper()
	host := fixture.Must[kernel.Host](t)(kernel.Open(kernel.Options{HostNamespace: s.Host, Instance: instance, Firewall: kernel.FirewallOptions{Backend: backend}}))
	defer host.Close() //nolint:errcheck // nothing depends on it
	ctx := context.Background()
	exchanged := 0
	for _, part := range fixture.Must[[]netstate.Part](t)(host.Observe(ctx, "")) {
		if part.Owner != owner {
			continue
		}
		left, garbage := part, netstate.Part{Owner: "endpoint/garbage"}
		left.Intents = nil
		for _, intent := range slices.Clone(part.Intents) {
			if intent.Kind == netstate.Publish {
				intent.Target = intent.Target.Next()
				garbage.Intents = append(garbage.Intents, intent)
				exchanged++
				continue
			}
			left.Intents = append(left.Intents, intent)
		}
		fixture.OK(t, host.Apply(ctx, netstate.Diff([]netstate.Part{part}, []netstate.Part{left})))
		fixture.OK(t, host.Apply(ctx, netstate.Diff(nil, []netstate.Part{garbage})))
	}
	if exchanged == 0 {
		t.Fatalf("%s publishes nothing", owner)
	}
}

// TestUnmarkedPair: a process was killed after it had made a container's link, and before it had marked it and
// recorded the container. The next one deletes the link, and leaves those of other instances alone.
func TestUnmarkedPair(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	fixture.Must[libnetwork.Sandbox](t)(fixture.Attach(n, c, "one"))
	id := c.ID()[:12]
	c.Stop()
	container := kerneltest.NewNamespace(t)
	fixture.OK(t, kerneltest.Do(s.Host, func() error {
		conn, err := rtnl.Dial()
		if err != nil {
			return err
		}
		defer conn.Close() //nolint:errcheck // nothing is left to write
		inside := fixture.Must[*netns.Namespace](t)(netns.Open(container))
		defer inside.Close() //nolint:errcheck // read only
		return conn.Execute(t.Context(),
			rtnl.NewVeth("veth-left", rtnl.Attributes{Group: rtnl.GroupOf(id)}, "eth0", inside.FD()),
			rtnl.NewVeth("veth-theirs", rtnl.Attributes{Group: rtnl.GroupOf("another")}, "eth1", inside.FD()))
	}))
	c = s.Open(t)
	links := fixture.Run(t, s.Host, "ip", "-o", "link")
	if strings.Contains(links, "veth-left") || !strings.Contains(links, "veth-theirs") {
		t.Errorf("links after a restart:\n%s", links)
	}
	fixture.Run(t, s.Host, "ip", "link", "delete", "veth-theirs")
	fixture.WantRecordsOnly(t, s, c)
	fixture.Empty(t, c)
	s.WantEmpty(t)
}
