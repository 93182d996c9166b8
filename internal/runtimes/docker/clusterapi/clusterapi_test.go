package clusterapi

import (
	"bufio"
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

	"github.com/docker/libnetwork/internal/cnm"
)

// lab is a view of the networks "front" and "back", and of the hosts "a" and "b".
type lab struct {
	*Catalog
	t       *testing.T
	records *cnm.Records
	server  *httptest.Server
}

func newLab(t *testing.T, o Options) *lab {
	l := &lab{Catalog: New(o), t: t, records: cnm.NewRecords()}
	l.server = httptest.NewUnstartedServer(l)
	l.server.Config.ConnContext = WithConnection
	l.server.Start()
	t.Cleanup(l.server.Close)
	change := &cnm.Change{Cluster: &cnm.Cluster{RolesKnown: true, Nodes: []cnm.Node{{ID: "a", Name: "host-a"}, {ID: "b", Name: "host-b"}}}}
	for _, name := range []string{"front", "back"} {
		subnets := []cnm.Subnet{{Pool: cnm.Pool{Prefix: netip.MustParsePrefix("10.0.0.0/24")}}}
		change.Networks = append(change.Networks, cnm.Pair[cnm.Network]{Is: &cnm.Network{ID: name, Name: name, Scope: cnm.Global, Subnets4: subnets}})
	}
	l.apply(change)
	return l
}

func (l *lab) apply(change *cnm.Change) {
	l.records.Put(change)
	l.update(l.records.View(), "here")
}

// put gives a container of a host an endpoint.
func (l *lab) put(host, network string, listing cnm.Listing) {
	r := &cnm.RemoteEndpoint{Node: host, Names: []string{listing.ID}, Addresses: []netip.Addr{netip.MustParseAddr("10.0.0.2")}, Listing: &listing}
	is := &cnm.RemoteEndpoints{NetworkID: network, Endpoints: cnm.RemotesOf(l.records.View(), network).With(host+network+listing.ID, r)}
	l.apply(&cnm.Change{Elsewhere: []cnm.Pair[cnm.RemoteEndpoints]{{Is: is}}})
}

func (l *lab) open(method, path string) (int, io.Reader) {
	l.t.Helper()
	request, err := http.NewRequestWithContext(l.t.Context(), method, l.server.URL+path, nil)
	if err != nil {
		l.t.Fatal(err)
	}
	reply, err := l.server.Client().Do(request) //nolint:bodyclose // the test's context ends it
	if err != nil {
		l.t.Fatal(err)
	}
	return reply.StatusCode, reply.Body
}

func (l *lab) get(path string) string {
	status, body := l.open(http.MethodGet, path)
	text, _ := io.ReadAll(body)
	return fmt.Sprint(status, " ", string(text))
}

// ids requests path, and returns the IDs in the JSON list that it gets. If the reply is no list, it returns the whole reply.
func (l *lab) ids(path string) string {
	reply := l.get(path)
	var all []struct{ ID string }
	if json.Unmarshal([]byte(reply[len("200 "):]), &all) != nil {
		return reply
	}
	return fmt.Sprint(all)
}

func actions(body io.Reader, count int) (out []string) {
	for decoder := json.NewDecoder(body); len(out) < count; {
		var e eventMessage
		if decoder.Decode(&e) != nil {
			break
		}
		out = append(out, e.Action)
	}
	return out
}

func TestQueries(t *testing.T) {
	l := newLab(t, Options{})
	web := cnm.Listing{
		ID: "aa1", Name: "web", Image: "nginx:1", Created: time.Unix(2, 0), Checked: true, Exposed: []cnm.Port{{Protocol: 6, Port: 80}},
		Labels: map[string]string{"x": "1,2", "y": "", labelHost: "forged"}, Networks: map[string]string{"front": "shop_default"},
	}
	l.put("a", "front", web)
	l.put("a", "back", web)
	l.put("b", "front", cnm.Listing{ID: "aa2", Name: "web", Created: time.Unix(1, 0), Health: statePaused, Labels: map[string]string{"x": "3"}})
	const first, second, both, none = "[{aa1}]", "[{aa2}]", "[{aa1} {aa2}]", "[]"
	for filters, want := range map[string]string{
		``: both, `null`: both, `{"label":["x"]}`: both, `{"label":{"x=1,2":true}}`: first, `{"label":["x","y="]}`: first, `{"label":["dnet.host=host-a"]}`: first,
		`{"id":["aa1","aa2"]}`: both, `{"id":["aa1"],"status":["paused"]}`: none, `{"name":["^/w.b$"]}`: both, `{"health":["none"]}`: second,
		`{"network":["shop_default"]}`: both, `{"network":["back"]}`: first, `{"network":["other"]}`: none, `{"ancestor":["nginx"]}`: first,
		`{"expose":["70-90/tcp"]}`: first, `{"expose":["80/udp"]}`: none, `{"before":["aa1"]}`: second, `{"since":["aa2"]}`: first,
		`{"name":["^[a-z0-9_-]{1,64}$"]}`: both, `{"name":["(web-server){1000}"]}`: "400", `{"name":["((ab){30}c){30}"]}`: "400",
		`{"name":["(?i)^WEB$"]}`: both, `{"name":["wéb"]}`: none, `{"name":["(?i)[B-é]"]}`: "400", `{"name":["(?si:[B-\\x{1e942}])"]}`: "400",
		`{"volume":["data"]}`: "400", `{"name":["("]}`: "400", `{"status":["up"]}`: "400", `{"since":["b"]}`: "400", `{"expose":["x"]}`: "400", `[`: "400",
	} {
		if got := l.ids("/v1.24/containers/json?filters=" + url.QueryEscape(filters)); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s", filters, got, want)
		}
	}
	for path, want := range map[string]string{
		"/containers/aa1/json":       `"Ports":{"80/tcp":null},"Networks":{"back":{"NetworkID":"back","EndpointID":"abackaa1","IPAddress":"10.0.0.2","GlobalIPv6Address":"","IPPrefixLen":24`,
		"/v1.99/containers/aa2/json": `"State":{"Status":"paused","Running":true,"Paused":true,"StartedAt":"0001-01-01T00:00:00Z"}`,
		"/containers/web/json":       "matches 2 containers", "/containers/b/json": "404", "/v1.23/version": "too old", "/_ping": "200 OK",
		"/networks": `"Name":"shop_default"`, "/networks/shop_default": `"aa2":{"Name":"web"`, "/networks/other": "404", "/events?since=1m": "400",
	} {
		if got := l.get(path); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", path, got, want)
		}
	}
	for _, call := range []string{"GET /info", "GET /containers/aa1/logs", "GET /containers/aa1/archive", "GET /images/json", "POST /containers/aa1/json", "DELETE /networks/back"} {
		method, path, _ := strings.Cut(call, " ")
		if status, _ := l.open(method, path); status != http.StatusForbidden {
			t.Errorf("%s: status %d", call, status)
		}
	}
}

func TestUntrustedListings(t *testing.T) {
	labels := map[string]string{"own": "", "inherited": ""}
	for _, distrust := range []struct{ here, there bool }{{false, false}, {true, false}, {false, true}} {
		l, either := newLab(t, Options{DistrustImages: distrust.here}), distrust.here || distrust.there
		l.put("a", "front", cnm.Listing{ID: "1", Name: "a", Labels: labels, FromImage: cnm.ImageLabels{Known: true, Keys: []string{"inherited"}, Distrusted: distrust.there}})
		l.put("a", "front", cnm.Listing{ID: "2", Name: "unread", Labels: labels, FromImage: cnm.ImageLabels{Distrusted: distrust.there}})
		l.put("a", "front", cnm.Listing{ID: "3", Name: "bad\x1b[2J"})
		l.put("a", "front", cnm.Listing{ID: "../4", Name: "bad"})
		l.put("a", "front", cnm.Listing{ID: "5", Name: "bad", Labels: map[string]string{"a": strings.Repeat("a", cnm.LargestListing)}})
		l.put("stranger", "front", cnm.Listing{ID: "6", Name: "bad"})
		got := l.get("/containers/json")
		if !strings.Contains(got, `"own"`) || strings.Contains(got, "bad") || strings.Contains(got, "inherited") == either || strings.Contains(got, "unread") == either {
			t.Errorf("%+v: %.2000s", distrust, got)
		}
		l.apply(&cnm.Change{Cluster: &cnm.Cluster{Nodes: l.records.View().Cluster().Nodes}})
		if got := l.ids("/containers/json"); got != "[]" {
			t.Errorf("with unknown roles: %s", got)
		}
	}
}

func TestEvents(t *testing.T) {
	l := newLab(t, Options{})
	web := cnm.Listing{ID: "1", Name: "web", Checked: true, Health: healthStarting}
	l.get("/containers/json")
	l.put("a", "front", web) // after the client's list, and before its subscription
	_, live := l.open(http.MethodGet, "/events")
	web.Health = ""
	l.put("a", "front", web)
	l.put("a", "front", web)
	web.Name = "www"
	l.put("a", "front", web)
	l.put("a", "back", web)
	v := l.records.View()
	l.apply(&cnm.Change{
		Networks:  []cnm.Pair[cnm.Network]{{Was: v.Network("back")}},
		Elsewhere: []cnm.Pair[cnm.RemoteEndpoints]{{Is: &cnm.RemoteEndpoints{NetworkID: "front", Endpoints: cnm.RemotesOf(v, "front"), Down: map[string]bool{"a": true}}}},
	})
	now := time.Now()
	l.put("b", "front", web)
	want := []string{"start", "health_status: healthy", "rename", "start", "die", "destroy"}
	if got := actions(live, len(want)); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	_, past := l.open(http.MethodGet, fmt.Sprintf(`/events?since=1&until=%d.%09d&filters={"event":["health_status","start"]}`, now.Unix(), now.Nanosecond()))
	if got := actions(past, 9); !slices.Equal(got, []string{"start", want[1], "start"}) {
		t.Errorf("past events: %q", got)
	}
}

// stalled is a client that reads nothing until its channel is closed.
type stalled struct {
	*httptest.ResponseRecorder
	blocked, reads chan struct{}
}

func (stalled) SetWriteDeadline(time.Time) error { return nil }

func (s stalled) Write(text []byte) (int, error) {
	s.blocked <- struct{}{}
	<-s.reads
	return s.ResponseRecorder.Write(text)
}

func TestStalledClientHoldsUpNobody(t *testing.T) {
	for _, others := range []int{100, 2000} {
		l := newLab(t, Options{})
		l.put("a", "front", cnm.Listing{ID: "web", Name: "web"})
		slow, ended := stalled{httptest.NewRecorder(), make(chan struct{}, 2*remembered), make(chan struct{})}, make(chan struct{})
		go func() {
			defer close(ended)
			l.ServeHTTP(slow, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/events?since=1", nil))
		}()
		<-slow.blocked
		_, body := l.open(http.MethodGet, "/events")
		lines := bufio.NewScanner(body)
		for i := range remembered + 1 {
			l.put("a", "front", cnm.Listing{ID: fmt.Sprint(i % others), Name: fmt.Sprint("name", i)})
			if !lines.Scan() || !strings.Contains(lines.Text(), fmt.Sprintf(`"name%d"`, i)) {
				t.Fatalf("event %d is %q", i, lines.Text())
			}
		}
		close(slow.reads)
		<-ended
		if got := actions(slow.Body, 2); len(got) != 1 {
			t.Errorf("the stalled client gets %q, want its stream to end at the gap", got)
		}
	}
}
