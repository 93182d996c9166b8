package rig_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/httpserver"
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
