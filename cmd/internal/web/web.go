// Package web serves the read-only web view of a daemon's networks. It exposes only what the page shows, and sends the daemon only
// read requests.
package web

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"strconv"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/internal/topology"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

//go:embed page
var files embed.FS

const (
	// atOnce is the maximum number of concurrent requests to the daemon. The limit keeps viewers of the web page from
	// overloading the daemon.
	atOnce = 4
	// streams is how many pages can follow events at a time. Each holds a connection to the daemon.
	streams = 64
	// writeTime is the write timeout for a response or one event.
	writeTime = 30 * time.Second
	// policy is the Content Security Policy (Level 3, with Trusted Types). It forbids external resources, scripts other than the
	// page's own, and creating elements from strings.
	policy = "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self'; base-uri 'none'; " +
		"form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'"
)

// server serves the web view of one daemon.
type server struct {
	client            *client.Client
	asking, following chan struct{}
	recent            flowCache
}

// Handler returns the handler for the page and its API. A request's Host header must be an IP address, "localhost" or
// the given name. Event streams end when ctx is done.
func Handler(ctx context.Context, c *client.Client, name string) http.Handler {
	s := &server{client: c, asking: make(chan struct{}, atOnce), following: make(chan struct{}, streams)}
	page, err := fs.Sub(files, "page")
	if err != nil {
		panic(err) // unreachable: fs.Sub fails only for an invalid path
	}
	mux := http.NewServeMux()
	mux.Handle("GET /", http.FileServerFS(page))
	mux.HandleFunc("GET /topology", answer(s, func(r *http.Request) (topology.Overview, error) { return topology.ReadOverview(r.Context(), c) }))
	mux.HandleFunc("GET /traffic", answer(s, s.traffic))
	mux.HandleFunc("GET /flows", answer(s, s.flows))
	mux.HandleFunc("GET /why", answer(s, s.why))
	mux.HandleFunc("GET /events", func(w http.ResponseWriter, r *http.Request) { s.events(ctx, w, r) })
	return guard(mux, name)
}

// answer returns a handler that calls ask and writes its result as JSON.
func answer[T any](s *server, ask func(*http.Request) (T, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		select {
		case s.asking <- struct{}{}:
		case <-r.Context().Done():
			return
		}
		out, err := func() (T, error) {
			defer func() { <-s.asking }()
			return ask(r)
		}()
		if err != nil {
			fail(w, err)
			return
		}
		reply(w, http.StatusOK, out)
	}
}

// fail writes an error in the daemon's format.
func fail(w http.ResponseWriter, err error) {
	kind := cnm.KindOf(err)
	reply(w, httpapi.Status(kind), httpapi.Error{Kind: kind, Message: err.Error()})
}

func reply(w http.ResponseWriter, status int, value any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(value) // ignore the error: the browser may have disconnected
}

// counter holds the total bytes that a container's interface has received and sent.
type counter struct {
	Container string `json:"container"`
	Interface string `json:"interface"`
	Received  uint64 `json:"received"`
	Sent      uint64 `json:"sent"`
}

func (s *server) traffic(r *http.Request) ([]counter, error) {
	statistics, err := s.client.Statistics(r.Context())
	out := []counter{}
	for _, sandbox := range statistics {
		for _, i := range sandbox.Interfaces {
			out = append(out, counter{sandbox.ContainerID, i.Name, i.RxBytes, i.TxBytes})
		}
	}
	return out, err
}

func (s *server) why(r *http.Request) (httpapi.Explanation, error) {
	query := r.URL.Query()
	port, err := strconv.ParseUint(query.Get("port"), 10, 16)
	if err != nil || port == 0 {
		return httpapi.Explanation{}, cnm.E("", cnm.Invalid, fmt.Errorf("port %q: want a number from 1 to 65535", query.Get("port")))
	}
	return s.client.ExplainOn(r.Context(), query.Get("host"), query.Get("from"), query.Get("to"), uint16(port), query.Get("protocol"))
}

// events relays the daemon's events as server-sent events, and resumes after the daemon restarts.
func (s *server) events(ctx context.Context, w http.ResponseWriter, r *http.Request) {
	select {
	case s.following <- struct{}{}:
		defer func() { <-s.following }()
	default:
		fail(w, cnm.E("follow events", cnm.Exhausted, errors.New("too many pages are open; close some")))
		return
	}
	asked, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	control := http.NewResponseController(w)
	w.Header().Set("Content-Type", "text/event-stream")
	send := func(text string) {
		_ = control.SetWriteDeadline(time.Now().Add(writeTime)) // fails only with httptest's recorder, which has no deadlines
		if _, err := w.Write([]byte(text)); err != nil || control.Flush() != nil {
			cancel()
		}
	}
	options := client.EventOptions{After: client.FromNow}
	if seen, err := strconv.ParseUint(r.Header.Get("Last-Event-ID"), 10, 64); err == nil {
		options.After = seen
	}
	send(": events\n\n")
	for event, err := range s.client.Events(asked, options) {
		if err != nil {
			return // end the stream; the browser will reconnect
		}
		text, err := json.Marshal(event)
		if err != nil {
			return
		}
		send(fmt.Sprintf("id: %d\ndata: %s\n\n", event.Sequence, text))
	}
}
