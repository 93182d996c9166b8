package rig_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/httpserver"
	"github.com/docker/libnetwork/internal/util/faketime"
	"github.com/docker/libnetwork/test/rig"
)

// call makes a request to the REST API of a host.
func call(h *rig.Host, method, path, body string) (status int, answer string) {
	request, recorder := httptest.NewRequest(method, "http://localhost"+path, strings.NewReader(body)), httptest.NewRecorder()
	request.Header.Set("Content-Type", "application/json")
	httpserver.New(httpserver.Options{Engine: h.Engine}).ServeHTTP(recorder, request)
	return recorder.Code, recorder.Body.String()
}

func TestNamesAreFoundOnAHostThatLags(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		first, lagging := c.Hosts()[0], c.Hosts()[1]
		lagging.Uplink.SetLag(time.Second)
		must := func(h *rig.Host, method, path, body string) {
			c.T.Helper()
			if status, answer := call(h, method, path, body); status >= http.StatusBadRequest {
				c.T.Fatalf("%s: %s %s: %d %s", h, method, path, status, answer)
			}
		}
		must(first, "POST", "/networks", `{"name": "shop", "network_type": "overlay"}`)
		must(lagging, "GET", "/networks/shop", "")
		must(first, "POST", "/balanced-services", `{"name": "web", "network": "shop"}`)
		must(lagging, "GET", "/balanced-services/web.shop", "")
		first.MustAttach(first.View().NetworkByName("shop"), engine.Endpoint{Name: "db"})
		must(lagging, "GET", "/services/db", "")
		must(first, "POST", "/policies", `{"name": "closed", "network": "shop", "from": ["all"]}`)
		must(lagging, "DELETE", "/policies/closed", "")
		must(first, "POST", "/networks", `{"name": "back", "network_type": "overlay"}`)
		must(lagging, "POST", "/apply", `{"owner": "file", "services": {"cache": {"network": "back"}}}`)

		wantNotFound := func(when string, limit time.Duration) {
			c.T.Helper()
			start := time.Now()
			if status, answer := call(lagging, "GET", "/networks/other", ""); status != http.StatusNotFound || time.Since(start) > limit {
				c.T.Errorf("%s: got %d %s after %s, want 404 within %s", when, status, answer, time.Since(start), limit)
			}
		}
		c.Advance(5 * time.Second)
		wantNotFound("with quorum", 0)
		c.Store.SetQuorum(false)
		wantNotFound("when quorum has just been lost", 2*time.Second)
		c.Advance(time.Minute)
		wantNotFound("during an outage", 0)
		c.Store.SetQuorum(true)
	})
}

func TestListsAreCurrentOnAHostThatLags(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		first, lagging := c.Hosts()[0], c.Hosts()[1]
		c.CreateNetwork("shop", true)
		lagging.Uplink.SetLag(time.Second)
		request := func(h *rig.Host, method, path, body string) string {
			c.T.Helper()
			status, answer := call(h, method, path, body)
			if status >= http.StatusBadRequest {
				c.T.Fatalf("%s: %s %s: %d %s", h, method, path, status, answer)
			}
			return answer
		}

		for path, body := range map[string]string{
			"/networks":          `{"name": "fresh", "network_type": "overlay"}`,
			"/balanced-services": `{"name": "fresh", "network": "shop"}`,
			"/policies":          `{"name": "fresh", "network": "shop", "from": ["all"]}`,
		} {
			request(first, "POST", path, body)
			if !strings.Contains(request(lagging, "GET", path, ""), "fresh") {
				c.T.Errorf("%s lacks the new entry", path)
			}

			request(first, "DELETE", path+"/fresh", "")
			request(lagging, "POST", path, body)
			request(first, "DELETE", path+"/fresh", "")
			if strings.Contains(request(lagging, "GET", path, ""), "fresh") {
				c.T.Errorf("%s has the deleted entry", path)
			}
		}

		c.Advance(5 * time.Second)
		c.Store.SetQuorum(false)
		start := time.Now()
		for _, path := range []string{"/networks", "/services", "/balanced-services", "/policies"} {
			request(lagging, "GET", path, "")
		}
		if took := time.Since(start); took > 2*time.Second {
			c.T.Errorf("four lists take %s when quorum has just been lost", took)
		}
	})
}

func TestListWaitsForABusyNetwork(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		first, second := c.Hosts()[0], c.Hosts()[1]
		shop := c.CreateNetwork("shop", true)
		c.Advance(5 * time.Second)

		released := make(chan error, 1)
		go func() {
			released <- second.Agent.Local.Core.WithNetwork(c.T.Context(), shop.ID, func(*engine.Network) error {
				time.Sleep(time.Second)
				return nil
			})
		}()
		faketime.Wait()

		if status, answer := call(first, "DELETE", "/networks/shop", ""); status >= http.StatusBadRequest {
			c.T.Errorf("delete the network: %d %s", status, answer)
		}
		if _, answer := call(second, "GET", "/networks", ""); strings.Contains(answer, "shop") {
			c.T.Error("the list has the deleted network")
		}
		if err := <-released; err != nil {
			c.T.Error(err)
		}
	})
}
