package engine_test

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/test/fixture"
)

func ensureNetwork(t testing.TB, e *engine.Engine, name string, options ...engine.NetworkOption) *engine.Network {
	t.Helper()
	return fixture.Must[*engine.Network](t)(e.EnsureNetwork(t.Context(), name, options...))
}

// wantNames compares the names of a list's elements, in order.
func wantNames[T any](t *testing.T, list []T, name func(T) string, want ...string) {
	t.Helper()

	var got []string
	for _, element := range list {
		got = append(got, name(element))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestViewFollowsTheEngine(t *testing.T) {
	ctx, e := t.Context(), open(t, newConfig(t))
	view := e.View()

	front, back := ensureNetwork(t, e, "front"), ensureNetwork(t, e, "back")
	web := addContainer(t, e, "web", engine.WithNetwork(front))
	addContainer(t, e, "db", engine.WithNetwork(back))
	fixture.OK(t, web.Connect(ctx, back))

	wantNames(t, view.Networks(), func(n *engine.Network) string { return n.Name }, "back", "front")
	wantNames(t, []*engine.Network{view.Network(front.ID), view.NetworkByName("back")}, func(n *engine.Network) string { return n.ID }, front.ID, back.ID)
	wantNames(t, view.Sandboxes(), func(sb *engine.Sandbox) string { return sb.ContainerID }, "db", "web")
	wantNames(t, view.EndpointsOf(back.ID), func(ep *engine.Endpoint) string { return view.Sandbox(ep.SandboxID).ContainerID }, "db", "web")

	sandboxID := web.Sandbox().ID
	members := view.Members(sandboxID)
	wantNames(t, members, func(ep *engine.Endpoint) string { return view.Endpoint(ep.ID).NetworkID }, front.ID, back.ID)

	fixture.OK(t, web.Delete(ctx))
	fixture.OK(t, e.DeleteNetwork(ctx, front))

	wantNames(t, view.Endpoints(), func(ep *engine.Endpoint) string { return ep.Name }, "db")
	if view.Network(front.ID) != nil || view.NetworkByName("front") != nil || view.Sandbox(sandboxID) != nil || view.Endpoint(members[0].ID) != nil {
		t.Error("the view still finds a deleted object")
	}
}

func TestReopenedEngineKeepsItsID(t *testing.T) {
	config := newConfig(t)
	first := open(t, config)
	id := first.ID()
	first.Close()

	if again, other := open(t, config).ID(), open(t, newConfig(t)).ID(); again != id || other == id {
		t.Errorf("the ID was %q; it is %q after a restart, and %q in another data directory", id, again, other)
	}
}

func TestNetworkOptions(t *testing.T) {
	e := open(t, newConfig(t))
	pool := engine.PoolConfig{
		Pool: netip.MustParsePrefix("10.88.0.0/24"), SubPool: netip.MustParsePrefix("10.88.0.128/25"), Gateway: netip.MustParseAddr("10.88.0.9"),
		Aux: map[string]netip.Addr{"printer": netip.MustParseAddr("10.88.0.128")},
	}
	ensureNetwork(t, e, "lab", engine.WithIPAM("default"), engine.WithPool(pool), engine.WithRoute("10.99.0.0/16,10.88.0.7"), engine.WithLabel("team", "blue"))

	lab := fixture.Must[*engine.Network](t)(e.Network("lab"))
	if lab.Labels["team"] != "blue" || e.Plan(lab) != (engine.Plan{}) {
		t.Errorf("the network has the labels %v and the plan %+v", lab.Labels, e.Plan(lab))
	}

	job := addContainer(t, e, "job", engine.WithNetwork(lab))
	routes := string(fixture.Must[[]byte](t)(job.Command(t.Context(), "ip", "route").Output()))
	for _, want := range []string{"default via 10.88.0.9 ", "10.99.0.0/16 via 10.88.0.7 ", "src 10.88.0.129"} {
		if !strings.Contains(routes, want) {
			t.Errorf("the container's routes lack %q:\n%s", want, routes)
		}
	}

	if _, err := e.EnsureNetwork(t.Context(), "lab", engine.WithIPAM("null")); !errors.Is(err, engine.Exists) {
		t.Errorf("with another IPAM driver: got %v, want Exists", err)
	}
	if _, err := e.Network("other"); !errors.Is(err, engine.NotFound) {
		t.Errorf("an unknown network: got %v, want NotFound", err)
	}
}

func TestStatisticsCountFailures(t *testing.T) {
	ctx, e := t.Context(), open(t, newConfig(t))
	shop := ensureNetwork(t, e, "shop")
	job := addContainer(t, e, "job", engine.WithNetwork(shop))

	refused := e.DeleteNetwork(ctx, shop)
	fixture.OK(t, job.Delete(ctx))
	fixture.OK(t, e.DeleteNetwork(ctx, shop))

	operations := e.Statistics().Operations
	i := slices.IndexFunc(operations, func(o engine.OperationStatistics) bool { return o.Name == "delete network" })
	if i < 0 || operations[i].Duration.Count != 2 || operations[i].Failures[engine.Forbidden] != 1 {
		t.Errorf("want two deletions, of which one failed with %q; got %+v", refused, operations)
	}
}
