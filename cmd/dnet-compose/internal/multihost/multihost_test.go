package multihost

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/util/faketime"

	"github.com/docker/libnetwork/httpapi"
)

// fakeDocker answers like Docker, but ignores filters. It replies to other requests with its name and their path.
type fakeDocker struct {
	name, version string
	containers    []string
	events        string
	silent        bool
}

func (f *fakeDocker) add(id, name, fields string) {
	f.containers = append(f.containers, fmt.Sprintf(`{"Id":%q,"Names":["/%s"],"State":"running"%s}`, id, name, fields))
}

func (f *fakeDocker) RoundTrip(r *http.Request) (*http.Response, error) {
	if f.silent {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}

	status := http.StatusOK
	body := f.name + " got " + r.URL.RequestURI()
	switch route := versionPrefix.ReplaceAllString(r.URL.Path, ""); {
	case route == "/containers/json":
		body = "[" + strings.Join(f.containers, ",") + "]"
	case route == "/info":
		body = fmt.Sprintf(`{"Name":%q}`, f.name)
	case route == "/volumes":
		body = fmt.Sprintf(`{"Volumes":[{"Name":"shared"},{"Name":%q}]}`, f.name)
	case strings.HasPrefix(route, "/networks/"):
		body = fmt.Sprintf(`{"Driver":%q,"Options":{"network":"shop"},"IPAM":{"Driver":"null","Config":null}}`, strings.TrimPrefix(route, "/networks/"))
	case route == "/events":
		body = f.events
	case strings.HasSuffix(route, "/exec"):
		status = http.StatusCreated
		body = `{"Id":"e1"}`
	case strings.HasSuffix(route, "/json"), strings.HasSuffix(route, "/stats"):
		body = fmt.Sprintf(`{"From":%q,"State":{"Running":true},"NetworkSettings":{}}`, f.name)
	}

	reply := newReply(r, status, io.NopCloser(strings.NewReader(body)))
	reply.Header.Set("Api-Version", cmp.Or(f.version, "1.51"))
	return reply, nil
}

const dbID = "dddddddddddd0002"

// newSite returns two hosts. Both have a replica of web, and the second has db.
func newSite() (_ *Docker, one, two *fakeDocker) {
	one = &fakeDocker{name: "one"}
	one.add("a1", "web-1", "")
	two = &fakeDocker{name: "two"}
	two.add("a2", "web-1", "")
	two.add(dbID, "db-1", `,"Image":"sql","Labels":{"service":"db"}`)

	homes := map[string][]string{"web-1": {"one", "me@two:22"}, "db-1": {"me@two:22"}}
	return New(Config{
		Hosts:   []Host{{Name: "one", Transport: one}, {Name: "me@two:22", Transport: two}},
		HostsOf: func(name string) []string { return homes[name] },
	}), one, two
}

// expect sends a request such as "GET /info", and checks that its status and body contain the texts.
func expect(t *testing.T, d *Docker, request string, texts ...string) string {
	t.Helper()
	method, uri, _ := strings.Cut(request, " ")
	reply, err := d.RoundTrip(httptest.NewRequestWithContext(t.Context(), method, uri, nil))
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close() //nolint:errcheck // read only

	body, err := io.ReadAll(reply.Body)
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range texts {
		if got := fmt.Sprintf("%d %s", reply.StatusCode, body); !strings.Contains(got, text) {
			t.Errorf("%s: got %s, want %s", request, got, text)
		}
	}
	return string(body)
}

func expectNames(t *testing.T, d *Docker, query string, want ...string) {
	t.Helper()
	var entries []struct{ Names []string }
	if err := json.Unmarshal([]byte(expect(t, d, "GET /containers/json"+query)), &entries); err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, entry := range entries {
		got = append(got, entry.Names...)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the list has %q, want %q", got, want)
	}
}

func TestRequestsReachTheirHost(t *testing.T) {
	d, _, _ := newSite()
	for request, want := range map[string]string{
		"POST /v1.48/containers/db-1/stop?t=3": "two got /v1.48/containers/" + dbID + "/stop?t=3",
		"DELETE /containers/ddd":               "two got /containers/" + dbID,
		"POST /containers/a1/kill":             "one got",
		"POST /containers/web-1@two/kill":      "two got /containers/a2/kill",
		"GET /containers/web-1/logs":           "one got",
		"POST /containers/web-1/stop":          "use one of: web-1@one, web-1@two",
		"PUT /containers/web-1/archive":        "400",
		"GET /containers/none/json":            "404",
		"POST /commit?container=db-1":          "two got /commit?container=" + dbID,
		"GET /images/sql/json":                 `"From":"two"`,
		"GET /volumes":                         `[{"Name":"shared"},{"Name":"one"},{"Name":"two"}]`,
		"POST /exec/e1/start":                  "404",
	} {
		expect(t, d, request, want)
	}

	expect(t, d, "POST /containers/db-1/exec", `201 {"Id":"e1"}`)
	expect(t, d, "POST /containers/a1/exec", "in use")
	expect(t, d, "POST /exec/e1/start", "two got")
}

func TestNothingIsPlacedOrPruned(t *testing.T) {
	d, one, _ := newSite()
	one.add("b1", "prune", "")
	for _, request := range []string{
		"POST /containers/create", "POST /v1.48/networks/create", "POST /volumes/create", "DELETE /volumes/shared",
		"POST /containers/prune", "POST /volumes/prune", "POST /images/prune", "POST /networks/prune", "POST /build",
		"DELETE /images/sql/json", "DELETE /networks/n", "DELETE /containers",
	} {
		expect(t, d, request, "403")
	}
	expect(t, d, "POST /containers/a1/../../volumes/prune", "400")
}

func TestReplicasHaveDistinctNames(t *testing.T) {
	d, one, two := newSite()
	one.add("b1", "other", "")
	two.add("b2", "other", "")
	one.events = `{"Type":"container","Actor":{"ID":"a1","Attributes":{"name":"web-1"}},"timeNano":1798899417123456789}` + "\n"
	two.events = `{"Type":"container","Actor":{"ID":"a2","Attributes":{"name":"web-1"}}}` + "\n"

	expectNames(t, d, "", "/web-1@one", "/other@one", "/web-1@two", "/db-1", "/other@two")
	expect(t, d, "GET /containers/a2/json", `"Name":"/web-1@two"`)
	expect(t, d, "GET /containers/a2/stats", `"name":"/web-1@two"`)
	expect(t, d, "GET /events", "web-1@one", "web-1@two", "1798899417123456789")
	expect(t, d, "POST /containers/other/exec", "ambiguous")
}

func TestHostCannotClaimAnothersContainer(t *testing.T) {
	d, one, two := newSite()
	one.add("b1", "db-1", "")
	one.add("b2", dbID[:shortIDLength], "")
	one.add("b3", "db-1@two", "")
	for _, reference := range []string{"db-1", "db-1@two", dbID, dbID[:shortIDLength]} {
		expect(t, d, "GET /containers/"+reference+"/export", "two got")
	}
	expectNames(t, d, "?filters="+url.QueryEscape(`{"label":{"service=db":true}}`), "/db-1")

	one.events = `{"Type":"container","Action":"die","Actor":{"ID":"` + dbID + `"}}` + "\n"
	if events := expect(t, d, "GET /events"); events != "" {
		t.Errorf("a host reports an event of another host's container: %s", events)
	}

	one.add(dbID, "copy", "")
	expect(t, d, "GET /containers/json")
	expect(t, d, "DELETE /containers/"+dbID, "claim container")

	two.containers = nil
	expect(t, d, "POST /containers/db-1/exec", "belongs on me@two:22")
}

func TestSilentHostHidesNoOther(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		d, one, two := newSite()
		one.silent = true
		two.add("b2", "other", "")
		start := time.Now()

		expect(t, d, "GET /_ping", "two got")
		expectNames(t, d, "", "/web-1@two", "/db-1", "/other")
		expect(t, d, "POST /containers/db-1/stop", "two got")
		expect(t, d, "POST /containers/other/exec", "use: other@two")

		if waited := time.Since(start); waited != answerTime {
			t.Errorf("the requests have waited for %v", waited)
		}
		if err := d.Err(); err == nil || !strings.HasPrefix(err.Error(), "one: ") {
			t.Errorf("the error is %v", err)
		}
	})
}

func TestSilentHostDelaysOnlyOneInfo(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		d, one, _ := newSite()
		one.silent = true
		start := time.Now()

		expect(t, d, "GET /info", `"Name":"two"`)
		expect(t, d, "GET /info", `"Name":"two"`)

		if waited := time.Since(start); waited != answerTime {
			t.Errorf("the requests have waited for %v", waited)
		}
	})
}

func TestOldestVersionIsAnnounced(t *testing.T) {
	d, one, two := newSite()
	one.version = "1.100"
	two.version = "1.48"
	expect(t, d, "HEAD /_ping", "two got")
	expect(t, d, "GET /version", "two got")
}

func TestPortsOfServices(t *testing.T) {
	d, one, _ := newSite()
	one.add("b1", "site", `,"Labels":{"dnet.service.publish":"8080:80/tcp,[::]:53-54:63-64/udp"},`+
		`"Ports":[{"PrivatePort":80,"Type":"tcp"},{"PrivatePort":9,"Type":"tcp"}]`)

	expect(t, d, "GET /containers/json", `"Ports":[{"IP":"0.0.0.0","PrivatePort":80,"PublicPort":8080,"Type":"tcp"},`+
		`{"IP":"::","PrivatePort":63,"PublicPort":53,"Type":"udp"},{"IP":"::","PrivatePort":64,"PublicPort":54,"Type":"udp"},`+
		`{"PrivatePort":9,"Type":"tcp"}]`)
	expect(t, d, "GET /containers/site/json", `"80/tcp":[{"HostIp":"0.0.0.0","HostPort":"8080"}]`)
}

func TestNetworkShowsItsSubnets(t *testing.T) {
	d, _, _ := newSite()
	d.config.FindNetwork = func(_ context.Context, name string) httpapi.Network {
		subnets := map[string][]httpapi.Subnet{"shop": {{Pool: netip.MustParsePrefix("172.16.4.0/22"), Gateway: netip.MustParseAddr("172.16.4.1")}}}
		return httpapi.Network{EnableIPv4: true, Subnets: subnets[name]}
	}

	expect(t, d, "GET /v1.48/networks/dnet", `"EnableIPv4":true`, `"IPAM":{"Config":[{"Subnet":"172.16.4.0/22","Gateway":"172.16.4.1"}],"Driver":"null"}`)
	expect(t, d, "GET /networks/bridge", `"Config":null`)
	expect(t, d, "DELETE /networks/dnet", "403")
}
