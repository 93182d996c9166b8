package multihost

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
)

func filterQuery(text string) string { return "?filters=" + url.QueryEscape(text) }

// dockerWithTimes is a Docker that reports exact creation times, and refuses the filters that concern other hosts.
type dockerWithTimes struct {
	*fakeDocker
	// created has the time of each container, by ID.
	created map[string]string
}

func (f dockerWithTimes) RoundTrip(r *http.Request) (*http.Response, error) {
	for _, word := range []string{"since", "before", "limit", "name", "publish"} {
		if strings.Contains(r.URL.RawQuery, word) {
			return jsonReply(r, http.StatusBadRequest, map[string]string{"message": "the host got " + word})
		}
	}
	if created := f.created[strings.Split(r.URL.Path, "/")[2]]; created != "" {
		return jsonReply(r, http.StatusOK, map[string]string{"Created": created})
	}
	return f.fakeDocker.RoundTrip(r)
}

func TestListIsFilteredAndSortedAfterMerging(t *testing.T) {
	one := dockerWithTimes{&fakeDocker{}, map[string]string{"a3": "1970-01-01T00:00:30.1Z"}}
	one.add("a3", "job", `,"Created":30`)
	one.add("a1", "web", `,"Created":10,"Labels":{"dnet.service.publish":"8080:80/tcp"}`)
	two := dockerWithTimes{&fakeDocker{}, map[string]string{"b4": "1970-01-01T00:00:30.2Z"}}
	two.add("b4", "db", `,"Created":30,"Ports":[{"PrivatePort":53,"PublicPort":5353,"Type":"udp"}]`)
	two.add("b2", "web", `,"Created":20`)
	config := Config{Hosts: []Host{{Name: "one", Transport: one}, {Name: "two", Transport: two}}}
	d := New(config)

	expectNames(t, d, "", "/job", "/db", "/web@two", "/web@one")
	expectNames(t, d, "?limit=1", "/db")
	expectNames(t, d, "?limit=3", "/db", "/job", "/web@two")
	for text, want := range map[string]string{
		`{"name":["web@two"]}`:                       "/web@two",
		`{"name":{"^/web$":true}}`:                   "/web@two /web@one",
		`{"name":["db","job"]}`:                      "/job /db",
		`{"publish":["8080"]}`:                       "/web@one",
		`{"publish":["5000-6000/udp"]}`:              "/db",
		`{"publish":["5353"],"expose":["80"]}`:       "/web@one",
		`{"since":["job"]}`:                          "/db",
		`{"since":["web@one"],"before":["db"]}`:      "/job /web@two",
		`{"before":["web@two"],"name":["(invalid"]}`: "",
	} {
		expectNames(t, d, filterQuery(text), strings.Fields(want)...)
	}

	expect(t, d, "GET /containers/json"+filterQuery(`{"since":["none"]}`), "No such container")
	expect(t, d, "GET /containers/json"+filterQuery(`{"publish":["http"]}`), "400")
	expect(t, d, "GET /containers/json?filters=[", "400")
	if err := d.Err(); err != nil {
		t.Errorf("a filter has made a host fail: %v", err)
	}

	config.KeepsHostOrder = true
	expectNames(t, New(config), "", "/job", "/web@one", "/db", "/web@two")
}

func TestEventsAreFilteredByTheNameOfAReplica(t *testing.T) {
	d, _, _ := newSite()
	request := httptest.NewRequest(http.MethodGet, "/events?since=5", nil)

	for i, wantsPlainName := range []bool{false, true} {
		uri := d.hosts[i].localizeEventFilters(request, filters{"container": {"web-1@two"}})
		if strings.Contains(uri, url.QueryEscape(`"web-1"`)) != wantsPlainName || !strings.Contains(uri, "since=5") {
			t.Errorf("%s gets %s", d.hosts[i].Name, uri)
		}
	}
}

func TestImagesAreThoseOfTheLocalDocker(t *testing.T) {
	site, _, _ := newSite()
	site.config.Local = &fakeDocker{name: "local"}
	d := New(site.config)

	for _, request := range []string{
		"POST /v1.48/images/create?fromImage=sql", "POST /images/a/b/tag", "DELETE /images/prune", "POST /images/load",
		"GET /images/get", "POST /build", "POST /grpc", "POST /auth",
	} {
		expect(t, d, request, "200 local got")
	}
	expect(t, d, "GET /images/json", `"From":"local"`)
	expect(t, d, "GET /images/sql/json", `"From":"local"`)
	expect(t, d, "POST /images/prune", "403")
	expect(t, d, "POST /v1.48/build/prune", "403")

	call := httptest.NewRequest(http.MethodPost, "/moby.buildkit.v1.Control/Solve", http.NoBody)
	call.ProtoMajor = 2
	call.Header.Set("Content-Type", "application/grpc")
	reply, err := d.RoundTrip(call)
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close() //nolint:errcheck // read only

	if text, _ := io.ReadAll(reply.Body); !strings.HasPrefix(string(text), "local got") {
		t.Errorf("a gRPC call gets %q", text)
	}
}

func TestRefusalOfRunNamesTheHost(t *testing.T) {
	d, _, _ := newSite()
	d.hosts[1].SSHCommand = "ssh -p 22 me@two"

	for config, want := range map[string]string{
		`{"Binds":["/backup:/backup","two:/data:ro"]}`: `:\non me@two:22, as in: ssh -p 22 me@two docker run ..."`,
		`{"Mounts":[{"Source":"one"}]}`:                `:\non one, outside \"dnet compose with\""`,
		`{"VolumesFrom":["db-1:ro"]}`:                  `:\non me@two:22`,
		`{"NetworkMode":"container:db-1"}`:             `:\non me@two:22`,
		`{}`:                                           "use docker compose run",
	} {
		body := strings.NewReader(`{"HostConfig":` + config + `}`)
		reply, err := d.RoundTrip(httptest.NewRequest(http.MethodPost, "/containers/create", body))
		if err != nil {
			t.Fatal(err)
		}

		text, _ := io.ReadAll(reply.Body)
		_ = reply.Body.Close()
		if reply.StatusCode != http.StatusForbidden || !strings.Contains(string(text), want) {
			t.Errorf("%s: got %d %s, want %s", config, reply.StatusCode, text, want)
		}
	}
}
