package rig_test

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/runtimes/docker/clusterapi"
	"github.com/docker/libnetwork/test/rig"
)

// dockerAPI is the read-only Docker API of a host.
type dockerAPI struct {
	*clusterapi.Catalog
	c    *rig.Cluster
	stop func()
}

// serveDockerAPI restarts a host with the setting dockerapi turned on.
func serveDockerAPI(c *rig.Cluster, h *rig.Host, o clusterapi.Options) dockerAPI {
	api, earlier := dockerAPI{Catalog: clusterapi.New(o), c: c}, h.Configure
	h.Configure = func(config *engine.Config) {
		if earlier != nil {
			earlier(config)
		}
		config.Observer = api.Observer()
	}
	h.Stop()
	h.Start()
	api.stop = api.Follow(h.View(), h.String())
	return api
}

// routed returns the names of the containers to which a proxy would send requests.
func (api dockerAPI) routed() (names []string) {
	reply := httptest.NewRecorder()
	api.ServeHTTP(reply, httptest.NewRequestWithContext(context.Background(), http.MethodGet, `/containers/json?filters={"health":["none","healthy"]}`, nil))
	var all []struct{ Names []string }
	must(api.c, json.Unmarshal(reply.Body.Bytes(), &all))
	for _, one := range all {
		names = append(names, strings.TrimPrefix(one.Names[0], "/"))
	}
	slices.Sort(names)
	return names
}

// giveListing sets a container's listing, as the daemon does when it reads the container from its runtime.
func giveListing(c *rig.Cluster, one *rig.Container) {
	must(c, one.Host.EditContainer(c.T.Context(), one.Sandbox, func(sb *engine.Sandbox, _ []*engine.Endpoint) {
		sb.Runtime.Listing = &cnm.Listing{ID: sb.ID, Name: one.Endpoint.Name, Labels: map[string]string{"entrypoints": "web,websecure"}}
	}))
}

// For any mix of backend states and unreachable hosts, the API must show a proxy the best-ranked backends, but none on a
// host that is down.
func TestDockerAPIFollowsTheRanking(t *testing.T) {
	random := rand.New(rand.NewPCG(kerneltest.Seed(t), 0))
	rig.Run(t, 3, func(c *rig.Cluster) {
		l, tiers, h := newRankLab(c), make(map[int]bool), c.Hosts()[1]
		for _, b := range l.backends {
			giveListing(c, b)
		}
		api := serveDockerAPI(c, h, clusterapi.Options{})
		defer func() { api.stop() }()
		for round := 0; round < kerneltest.Count(6, 200) || len(tiers) < 3; round++ {
			l.shuffle(random)
			want, tier := l.expected(l.backends, h, false, false)
			tiers[tier] = true
			got := api.routed()
			if round%4 == 3 && slices.Equal(got, want) {
				api.stop()
				api = serveDockerAPI(c, h, clusterapi.Options{})
				got = api.routed()
			}
			if !slices.Equal(got, want) {
				c.T.Fatalf("round %d: %v, want %v; states %+v", round, got, want, l.states)
			}
		}
	})
}

// A host that starts without quorum must still know which hosts are workers. It must also notice a dead host, even though it
// has no container on that host's network.
func TestDockerAPIHidesWorkers(t *testing.T) {
	runSite(t, func(s *site) {
		giveListing(s.c, s.other.MustAttach(s.network, engine.Endpoint{Name: "trusted", MyAliases: []string{"a"}}))
		giveListing(s.c, s.worker.MustAttach(s.network, engine.Endpoint{Name: "claimant", MyAliases: []string{"b"}}))
		want := func(api dockerAPI, when, names string) {
			s.c.Advance(3 * time.Second)
			if got := strings.Join(api.routed(), " "); got != names {
				s.t.Errorf("%s: the socket shows %q, want %q", when, got, names)
			}
		}
		for _, cut := range []bool{false, true} {
			s.admin.Uplink.SetStoreCut(cut)
			api := serveDockerAPI(s.c, s.admin.Host, clusterapi.Options{})
			want(api, fmt.Sprint("store cut: ", cut), "trusted")
			if omitted := api.Omitted(s.admin.View()); len(omitted) != 1 || !strings.Contains(omitted[0], `"workers"`) {
				s.t.Errorf("doctor would say %q", omitted)
			}
			api.stop()
		}
		api := serveDockerAPI(s.c, s.admin.Host, clusterapi.Options{Workers: true})
		defer api.stop()
		want(api, "with workers", "claimant trusted")
		s.other.PowerOff()
		want(api, "after a power cut", "claimant")
	})
}

// claimsSite shows that a worker host can attract a reverse proxy's requests to its own container, if the Docker API lists workers. It is a
// part of TestWhatAWorkerCanStillDo.
func claimsSite(s *site) {
	giveListing(s.c, s.worker.MustAttach(s.network, engine.Endpoint{Name: "claimant"}))
	api := dockerAPI{Catalog: clusterapi.New(clusterapi.Options{Workers: true}), c: s.c}
	await(s.c, "the worker's container", func() bool {
		api.Follow(s.admin.View(), s.admin.String())()
		return slices.Contains(api.routed(), "claimant")
	})
}

func TestDockerAPICostsWhatChanged(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		here, there := c.Hosts()[0], c.Hosts()[1]
		api := serveDockerAPI(c, here, clusterapi.Options{})
		defer api.stop()
		draft := rig.Overlay("app", true)
		draft.IPAM.IPv4 = []cnm.PoolConfig{{Pool: netip.MustParsePrefix("10.7.0.0/16")}}
		n, err := there.CreateNetwork(c.T.Context(), draft)
		must(c, err)
		seed := there.MustAttach(n, engine.Endpoint{Name: "seed"})
		giveListing(c, seed)
		c.Advance(time.Minute)
		there.Stop()
		like, count := here.Places(n.ID)[seed.Endpoint.ID], 0
		beside := func(others int) (least uint64) {
			putCopies(c, like, count+1, others)
			c.Advance(10 * time.Second)
			var all []uint64
			for count = others; count < others+5; count++ {
				var before, after runtime.MemStats
				runtime.ReadMemStats(&before)
				putCopies(c, like, count+1, count+1)
				runtime.ReadMemStats(&after)
				all = append(all, after.Mallocs-before.Mallocs)
			}
			if shown := len(api.routed()); shown != count+1 {
				c.T.Fatalf("the socket shows %d containers, want %d", shown, count+1)
			}
			return slices.Min(all)
		}
		few, many := beside(100), beside(2000)
		t.Logf("a start elsewhere takes %d allocations beside 100 containers, and %d beside 2,000", few, many)
		if many > few*3/2 {
			t.Error("want about as many")
		}
	})
}
