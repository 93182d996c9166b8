package runtimes

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/rig"
)

func TestOneOffIsNoBackend(t *testing.T) {
	h := newHost(t)
	a := h.serveAPI()
	const labels, oneOff = `"dnet.service": "shop", "role": "web", `, `"com.docker.compose.oneoff": "True"`
	a.image("committed", oneOff)
	a.container("db", "", ``, `"role": "db"`)
	a.container("replica", "", ``, labels+`"com.docker.compose.oneoff": "False"`)
	a.container("copy", "committed", ``, labels+oneOff)
	a.container("task", "", ``, labels+oneOff+`, "dnet.service.check": "tcp:81"`)
	db, replica, copied, task := h.start("db"), h.start("replica"), h.start("copy"), h.start("task")
	h.awaitMark("", db, replica, copied, task)
	if service, problem := h.View().Endpoint(task.endpoint).Service, h.sandboxOf(task).Runtime.Problem; service != "" || problem != "" {
		t.Errorf("the task has the service %q and the problem %q", service, problem)
	}
	h.awaitReady(2)
	h.wantReach(task, db, true)
}

// Replicas publish a port on an internal network, and are then connected one by one to a network with external access. The port must move
// to that network as soon as the last replica is connected.
func TestPortFollowsReplicasToAnotherNetwork(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		ctx, inner, draft := c.T.Context(), c.CreateNetwork("inner", false), rig.Overlay("outer", false)
		draft.Internal = false
		outer, err := c.Hosts()[0].CreateNetwork(ctx, draft)
		ok(c.T, err)
		web := service{name: "web", ports: []cnm.PortBinding{{Protocol: uint8(netstate.SCTP), HostPort: 8080, Port: 80}}} // the rig runs no proxy
		label := func(replica *rig.Container) {
			h := replica.Host
			ok(c.T, h.EditContainer(ctx, replica.Sandbox, func(_ *cnm.Sandbox, members []*cnm.Endpoint) { web.apply(h.View(), members) }))
			c.Advance(time.Second)
		}
		var replicas []*rig.Container
		for _, h := range c.Hosts() {
			replica := h.MustAttach(inner, engine.Endpoint{Name: "web-" + h.String()})
			label(replica)
			replicas = append(replicas, replica)
		}
		for _, replica := range replicas {
			ep, err := replica.Host.CreateEndpoint(ctx, engine.Endpoint{Name: replica.Endpoint.Name, NetworkID: outer.ID})
			ok(c.T, err)
			ok(c.T, replica.Host.Engine.Join(ctx, engine.Attachment{Endpoint: ep, Sandbox: replica.Sandbox}))
			label(replica)
		}
		for _, h := range c.Hosts() {
			if conflicts := h.PortConflicts(); len(conflicts) > 0 || len(h.IngressPorts(outer.ID, "web")) != 1 {
				c.T.Errorf("%s has the conflicts %v, and the ports %v", h, conflicts, h.IngressPorts(outer.ID, "web"))
			}
		}
	})
}

func TestStrays(t *testing.T) {
	h := newHost(t)
	a := h.serveAPI()
	a.container("connected", "", ``, `"dnet.service": "shop"`)
	starting := h.View().Endpoint(h.start("connected").endpoint).Name
	a.replies.Store("/containers/json", fmt.Sprintf(`[
		{"Id": "id-connected", "Names": ["/connected"], "Labels": {"dnet.service": "shop"}},
		{"Id": "1", "Names": ["/starting"], "Labels": {"dnet.service": "shop"}, "NetworkSettings": {"Networks": {"app": {"EndpointID": %q}}}},
		{"Id": "2", "Names": ["/kibana"], "Labels": {"dnet.service": "kibana"}, "NetworkSettings": {"Networks": {"elk": {}}}},
		{"Id": "3", "Names": ["/half"], "Labels": {"dnet.service.publish": "80"}},
		{"Id": "4", "Names": ["/task"], "Labels": {"dnet.service": "kibana", "com.docker.compose.oneoff": "True"}},
		{"Id": "6", "Names": ["/crashes"], "State": "restarting", "Labels": {"dnet.service": "shop"}},
		{"Id": "7", "Names": ["/left"], "NetworkSettings": {"Networks": {"app": {"NetworkID": "n1", "EndpointID": "lost"}}}},
		{"Id": "5", "Names": ["/plain"], "Labels": {"role": "web"}}]`, starting))
	a.replies.Store("/networks", `[{"Id": "n1"}]`)
	want := func(when string, o Options, names ...string) {
		t.Helper()
		o.Engine = h.Engine
		got, detached, err := Strays(t.Context(), o)
		for _, name := range detached {
			got = append(got, "detached "+name)
		}
		if err != nil || !slices.Equal(got, names) {
			t.Errorf("%s: got %q, %v; want %q", when, got, err, names)
		}
	}
	want("podman", Options{Podman: h.socket}, "half", "kibana")
	newSocketUnit(t)
	want("a stopped Docker", Options{Containers: NewContainers(unitSocket), Plugin: "dnet"})
	want("Docker", Options{Containers: NewContainers(h.socket), Plugin: "dnet"}, "half", "kibana", "detached left")
	want("Docker without the plugin", Options{Containers: NewContainers(h.socket)})
	a.replies.Store("/containers/json", "broken")
	if _, _, err := Strays(t.Context(), Options{Engine: h.Engine, Podman: h.socket}); err == nil {
		t.Error("a runtime that fails counts as having none")
	}
}

// A running backend moves to a VIP of its own project when another project becomes the owner of its service's name.
func TestServiceFollowsTheOwnerOfItsName(t *testing.T) {
	rig.Run(t, 1, func(c *rig.Cluster) {
		ctx, h, shop := c.T.Context(), c.Hosts()[0], c.CreateNetwork("shop", false)
		backend := h.MustAttach(shop, engine.Endpoint{Name: "web-1"})
		describe := func() *cnm.Endpoint {
			web := service{name: "web", project: "staging"}
			ok(c.T, h.EditContainer(ctx, backend.Sandbox, func(_ *cnm.Sandbox, members []*cnm.Endpoint) { web.apply(h.View(), members) }))
			return h.View().Endpoint(backend.Endpoint.ID)
		}

		if ep := describe(); ep.Service != "web" {
			t.Errorf("without an owner, the service is %q", ep.Service)
		}
		ok(c.T, h.EditNames(ctx, shop, func(draft *cnm.Network) (err error) {
			draft.NameClaims, err = draft.NameClaims.Claim("production", "web")
			return err
		}))
		if ep := describe(); ep.Service != "staging-web" || !slices.Contains(ep.MyAliases, "web") {
			t.Errorf("beside the owner, the service is %q, and policies see the names %q", ep.Service, ep.MemberOf())
		}
	})
}

func TestListCatchAllNetworks(t *testing.T) {
	h := newHost(t)
	h.serveAPI().replies.Store("/networks", `[
		{"Name": "old", "Driver": "dnet", "EnableIPv4": true, "IPAM": {"Config": [{"Subnet": "0.0.0.0/0"}]}},
		{"Name": "old6", "Driver": "dnet", "EnableIPv4": false, "IPAM": {"Config": [{"Subnet": "::/0"}]}},
		{"Name": "new", "Driver": "dnet", "EnableIPv4": false, "IPAM": {"Config": null}},
		{"Name": "local", "Driver": "dnet", "EnableIPv4": true, "IPAM": {"Config": [{"Subnet": "172.19.0.0/16"}]}},
		{"Name": "before 28", "Driver": "dnet", "IPAM": {"Config": [{"Subnet": "0.0.0.0/0"}]}},
		{"Name": "foreign", "Driver": "macvlan", "EnableIPv4": true, "IPAM": {"Config": [{"Subnet": "0.0.0.0/0"}]}}]`)

	got, err := ListCatchAllNetworks(t.Context(), Options{Containers: NewContainers(h.socket), Plugin: "dnet"})
	if want := []string{"old", "old6"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
