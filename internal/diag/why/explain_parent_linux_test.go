package why_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// TestExplainParents sends packets to and from containers whose interfaces hang on a link
// of the host, and compares.
func TestExplainParents(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan)
	for _, options := range []map[string]string{
		{"macvlan_mode": "bridge"}, {"macvlan_mode": "private"}, {"macvlan_mode": "bridge", "com.docker.network.macvlan.host_shim": "true"},
	} {
		options["parent"] = kerneltest.LanLink
		explainParent(t, "macvlan", options)
	}
}

// A network without a parent has one of its own, and is internal.
func TestExplainParentOfItsOwn(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan, kerneltest.FeatureDummy)
	explainParent(t, "macvlan", map[string]string{})
}

func TestExplainIPvlan(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureIPvlan)
	for _, mode := range []string{"l2", "l3"} {
		explainParent(t, "ipvlan", map[string]string{"ipvlan_mode": mode, "parent": kerneltest.LanLink})
	}
}

func explainParent(t *testing.T, driver string, options map[string]string) {
	t.Helper()
	lan := kerneltest.NewLan(t)
	pool := engine.PoolConfig{Pool: netip.MustParsePrefix("192.0.2.0/24"), SubPool: netip.MustParsePrefix("192.0.2.64/26")}
	if options["ipvlan_mode"] == "l3" {
		// Such a network is behind the host, as others see it.
		pool = engine.PoolConfig{Pool: netip.MustParsePrefix("198.18.0.0/24")}
		lan.Expose(t, pool.Pool)
	}
	m := diagtest.NewMachine(t, lan.Host, engine.Config{})
	n := m.CreateNetwork(t, engine.Network{Name: "segment", Driver: driver, Options: options, IPAM: engine.IPAMConfig{IPv4: []engine.PoolConfig{pool}}})
	a, one := m.Attach(t, n, "one")
	b, two := m.Attach(t, n, "two")
	c, _ := m.Attach(t, m.CreateNetwork(t, engine.Network{Name: "bridged"}), "three")
	paths := map[string]string{"one": a.Namespace.Path, "two": b.Namespace.Path, "three": c.Namespace.Path, "host": lan.Host, kerneltest.NeighborIPv4: lan.Neighbor}
	for _, path := range paths {
		kerneltest.Serve(t, path, "x", portHidden)
	}
	for from, path := range paths {
		for _, to := range []string{diagtest.Prefixes(one)[0].Addr().String(), diagtest.Prefixes(two)[0].Addr().String(), kerneltest.NeighborIPv4, kerneltest.HostIPv4} {
			if from == to || (from == kerneltest.NeighborIPv4 && to == kerneltest.HostIPv4) {
				continue
			}
			said := fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), m.Options(), from, to, portHidden, "tcp"))
			patience := kerneltest.Limit
			if !said.Allowed {
				if said.Next == "" {
					t.Errorf("does not say what to do:\n%s", diagtest.FormatSteps(said))
				}
				patience = 300 * time.Millisecond
			}
			_, err := kerneltest.Ask(path, "tcp", to+":81", patience)
			if said.Allowed != (err == nil) {
				t.Errorf("%v: from %s to %s: %v, explained as\n%s", options, from, to, err, diagtest.FormatSteps(said))
			}
		}
	}
}
