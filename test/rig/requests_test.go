package rig_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/httpserver"
	"github.com/docker/libnetwork/test/rig"
)

// request is call, and returns an answer with an error status as an error.
func request(h *rig.Host, method, path, body string) error {
	if status, answer := call(h, method, path, body); status >= http.StatusBadRequest {
		return fmt.Errorf("%s: %s %s: %d %s", h, method, path, status, answer)
	}
	return nil
}

// answerHosts makes hosts answer the requests of other hosts' REST APIs, until they stop.
func answerHosts(hosts ...*rig.Host) {
	for _, h := range hosts {
		httpserver.New(httpserver.Options{Engine: h.Engine}).AnswerHosts()
	}
}

// An endpoint of another host that a container cannot join is not lost: it stays on the container's host.
func TestEndpointSurvivesAFailedMove(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		app, here, there := c.CreateNetwork("app", false), c.Hosts()[0], c.Hosts()[1]
		answerHosts(here, there)
		own, err := there.CreateNetwork(c.T.Context(), engine.Network{Name: "own", Driver: "bridge", EnableIPv4: true})
		must(c, err)
		c1 := there.MustAttach(own, engine.Endpoint{Name: "c1"})
		link, join := c1.Endpoint.Interface, fmt.Sprintf(`{"sandbox_id": %q}`, c1.Sandbox.ID)
		must(c, request(here, "POST", "/services", fmt.Sprintf(`{"name": "shop", "network_name": "app", "driver_opts": {"com.docker.network.endpoint.ifname": %q}}`, link)))
		id := here.View().EndpointsOf(app.ID)[0].ID
		c.Advance(time.Second)

		wantRefusal(c, link, request(there, "POST", "/services/shop.app/backend", join))
		c.Advance(time.Minute)
		if _, listed := call(here, "GET", "/services?network=app", ""); !strings.Contains(listed, id) || there.View().Endpoint(id) == nil {
			c.T.Fatalf("the endpoint is lost, or has not moved; the first host lists %s", listed)
		}
		must(c, there.Leave(c.T.Context(), c1.Endpoint, c1.Sandbox))
		must(c, request(there, "POST", "/services/shop.app/backend", join))
		c.Advance(time.Second)
		must(c, request(here, "DELETE", "/services/shop.app/backend/c1", ""))
		must(c, request(here, "DELETE", "/services/shop.app", ""))
	})
}

func TestStoppedHostKeepsItsEndpoints(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		c.CreateNetwork("app", false)
		here, there := c.Hosts()[0], c.Hosts()[1]
		answerHosts(here, there)
		must(c, request(there, "POST", "/services", `{"name": "far", "network_name": "app"}`))
		c.Advance(time.Second)
		there.Kill()
		unpublish := func() error { return request(here, "DELETE", "/services/far.app", "") }
		err := unpublish()
		wantRefusal(c, "does not answer", err)
		wantRefusal(c, "dnet cluster rm", err)
		there.Start()
		answerHosts(there)
		c.Eventually(40*time.Second, unpublish)
	})
}

// A daemon that is killed while it applies a file leaves all of it in the cluster, or nothing.
func TestApplyKilledInCluster(t *testing.T) {
	const count = 60
	var services []string
	for i := range count {
		services = append(services, fmt.Sprintf(`"svc%d": {"network": "shop"}`, i))
	}
	file := `{"owner": "file", "networks": {"shop": {"driver": "overlay", "internal": true}}, "services": {` + strings.Join(services, ",") + `}}`
	rig.Run(t, 2, func(c *rig.Cluster) {
		one, two := c.Hosts()[0], c.Hosts()[1]
		c.Advance(time.Second)
		two.Uplink.SetLatency(20 * time.Millisecond)
		ended := make(chan error)
		go func() { ended <- request(two, "POST", "/apply", file) }()
		await(c, "the network", func() bool { return one.View().NetworkByName("shop") != nil })
		two.Kill()
		if <-ended == nil {
			c.T.Fatal("the file was applied before the daemon was killed")
		}
		two.Uplink.SetLatency(0)
		two.Start()
		holds := func() [2]int {
			_, listed := call(one, "GET", "/services", "")
			return [2]int{len(one.View().Networks()), strings.Count(listed, `"svc`)}
		}
		await(c, "the old state or the new one", func() bool { return holds() == [2]int{0, 0} || holds() == [2]int{1, count} })
		must(c, request(two, "POST", "/apply", file))
		await(c, "the new state", func() bool { return holds() == [2]int{1, count} })
	})
}
