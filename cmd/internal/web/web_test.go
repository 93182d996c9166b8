package web

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
)

// daemon answers like one with a single container, and remembers what it was asked.
type daemon struct {
	mu    sync.Mutex
	asked []string
	// busy, if it is not nil, holds answers to GET /why back until it is closed.
	busy chan struct{}
}

func (d *daemon) questions() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Clone(d.asked)
}

// ServeHTTP implements http.Handler.
func (d *daemon) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	d.mu.Lock()
	d.asked = append(d.asked, r.Method+" "+r.URL.RequestURI())
	d.mu.Unlock()
	var answer any
	switch r.URL.Path {
	case "/info":
		answer = httpapi.Info{Sandboxes: 1}
	case "/sandboxes":
		answer = []httpapi.Sandbox{{ContainerID: "</script><script>alert(1)</script>"}}
	case "/statistics":
		answer = []httpapi.SandboxStatistics{{ContainerID: "c1", Interfaces: []httpapi.InterfaceStatistics{{Name: "eth0", RxBytes: 7, TxBytes: 8}}}}
	case "/why":
		if d.busy != nil {
			<-d.busy
		}
		answer = httpapi.Explanation{From: r.URL.Query().Get("from") + r.URL.Query().Get("host"), Outcome: httpapi.OutcomeArrives}
	case "/flows":
		answer = httpapi.FlowReport{Flows: []httpapi.Flow{{ID: "often", Verdict: httpapi.FlowAllowed, Count: 9}, {ID: "once", Verdict: httpapi.FlowDropped, Count: 1}}}
	case "/health":
		answer = httpapi.Health{Problems: []string{"the disk is full"}}
	case "/hosts":
		w.WriteHeader(http.StatusNotImplemented)
		return
	case "/events":
		w.Header().Set("Content-Type", "text/event-stream")
		_, _ = io.WriteString(w, "id: 7\ndata: {\"sequence\":7,\"name\":\"web\\u003c\"}\n\n")
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
		return
	default:
		answer = []string{}
	}
	_ = json.NewEncoder(w).Encode(answer)
}

// serve returns the address of a page, and the daemon behind it.
func serve(t *testing.T) (string, *daemon) {
	t.Helper()
	d := &daemon{}
	behind := httptest.NewServer(d)
	t.Cleanup(behind.Close)
	c, err := client.New("tcp://"+behind.Listener.Addr().String(), client.WithToken("secret"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	ctx, cancel := context.WithCancel(t.Context())
	server := httptest.NewServer(Handler(ctx, c, "rack1.example"))
	t.Cleanup(server.Close)
	t.Cleanup(cancel)
	return server.URL, d
}

// ask sends a request with headers, each as name and value.
func ask(t *testing.T, method, url string, headers ...string) (status int, header http.Header, text string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
		if headers[i] == "Host" {
			r.Host = headers[i+1]
		}
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close() //nolint:errcheck // read only
	body, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	return answer.StatusCode, answer.Header, string(body)
}

func TestAnswers(t *testing.T) {
	url, d := serve(t)
	for path, want := range map[string]string{
		"/": "<title>dnet</title>", "/page.js": "import", "/page.css": ":root", "/icon.svg": "<svg",
		"/topology": `"name":"\u003c/script\u003e\u003cscript\u003ealert(1)`, "/traffic": `[{"container":"c1","interface":"eth0","received":7,"sent":8}]`,
		"/flows": `{"flows":[{"id":"once"`, "/why?from=a&to=b&port=80": `"from":"a"`, "/why?from=a&to=b&port=80&host=2": `"from":"a2"`, "/topology?": `"the disk is full"`,
	} {
		status, header, text := ask(t, http.MethodGet, url+path)
		if status != http.StatusOK || !strings.Contains(text, want) {
			t.Errorf("GET %s: status %d, %q, want %q", path, status, text, want)
		}
		if strings.Contains(text, "secret") {
			t.Errorf("GET %s has the daemon's token", path)
		}
		for name, want := range map[string]string{"Content-Security-Policy": "default-src 'none'", "X-Content-Type-Options": "nosniff", "Cache-Control": "no-store"} {
			if !strings.Contains(header.Get(name), want) {
				t.Errorf("GET %s: %s is %q, want %q", path, name, header.Get(name), want)
			}
		}
	}
	for _, asked := range d.questions() {
		if !strings.HasPrefix(asked, "GET ") {
			t.Errorf("the daemon was asked: %s", asked)
		}
	}
}

func TestRefuses(t *testing.T) {
	url, d := serve(t)
	own := strings.TrimPrefix(url, "http://")
	for _, c := range []struct {
		status       int
		method, path string
		headers      []string
	}{
		{405, "POST", "/topology", nil},
		{405, "DELETE", "/", nil},
		{404, "GET", "/networks", nil},
		{404, "GET", "/cluster/backup", nil},
		{400, "GET", "/why?from=a&to=b&port=0", nil},
		{400, "GET", "/why?from=a&to=b&port=x", nil},
		{403, "GET", "/", []string{"Host", "attacker.example"}},
		{403, "GET", "/topology", []string{"Host", "attacker.example:2390"}},
		{403, "GET", "/topology", []string{"Host", "127.0.0.1.attacker.example"}},
		{403, "GET", "/topology", []string{"Origin", "http://attacker.example"}},
		{403, "GET", "/topology", []string{"Origin", "null"}},
		{403, "GET", "/topology", []string{"Origin", "http://127.0.0.1:1"}},
		{403, "GET", "/topology", []string{"Sec-Fetch-Site", "cross-site"}},
		{403, "GET", "/events", []string{"Sec-Fetch-Site", "same-site"}},
		{403, "GET", "/", []string{"Sec-Fetch-Site", "cross-site", "Sec-Fetch-Dest", "iframe"}},
		// A link elsewhere may lead to the page.
		{200, "GET", "/", []string{"Sec-Fetch-Site", "cross-site", "Sec-Fetch-Dest", "document"}},
		{200, "GET", "/traffic", []string{"Sec-Fetch-Site", "same-origin", "Origin", "http://" + own}},
		{200, "GET", "/traffic", []string{"Host", "localhost:8000"}},
		{200, "GET", "/traffic", []string{"Host", "[::1]:2390"}},
		{200, "GET", "/traffic", []string{"Host", "Rack1.example"}},
	} {
		before := len(d.questions())
		if status, _, text := ask(t, c.method, url+c.path, c.headers...); status != c.status {
			t.Errorf("%s %s %q: %d: %s, want %d", c.method, c.path, c.headers, status, text, c.status)
		}
		if c.status != http.StatusOK && len(d.questions()) > before {
			t.Errorf("%s %s %q is refused, and the daemon was asked: %q", c.method, c.path, c.headers, d.questions()[before:])
		}
	}
}

// TestEvents: they come as they are, begin behind the last one seen, and end with the server.
func TestEvents(t *testing.T) {
	url, d := serve(t)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url+"/events", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Last-Event-ID", "6")
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close() //nolint:errcheck // read only
	lines := bufio.NewScanner(answer.Body)
	for lines.Scan() && !strings.HasPrefix(lines.Text(), "data:") {
	}
	if !strings.Contains(lines.Text(), `"name":"web\u003c"`) {
		t.Errorf("got %q", lines.Text())
	}
	if asked := d.questions(); asked[len(asked)-1] != "GET /events?after=6" {
		t.Errorf("the daemon was asked: %q", asked)
	}
}

// TestBounds: many who ask at once do not keep the daemon from its work.
func TestBounds(t *testing.T) {
	url, d := serve(t)
	d.busy = make(chan struct{})
	var all sync.WaitGroup
	for range 3 * atOnce {
		all.Go(func() { ask(t, http.MethodGet, url+"/why?from=a&to=b&port=80") })
	}
	asked := func() int { return len(d.questions()) }
	for end := time.Now().Add(30 * time.Second); asked() < atOnce && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
	time.Sleep(50 * time.Millisecond) // for one too many to get there
	if got := asked(); got != atOnce {
		t.Errorf("the daemon has %d questions at once, want %d", got, atOnce)
	}
	close(d.busy)
	all.Wait()
	if got := asked(); got != 3*atOnce {
		t.Errorf("the daemon got %d questions, want all %d", got, 3*atOnce)
	}
}
