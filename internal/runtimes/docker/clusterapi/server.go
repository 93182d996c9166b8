package clusterapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// The replies have the fields of Docker's API from version 1.24, which Traefik requested until 3.6, up to this version. A
	// client that requests a later version gets the same replies.
	apiVersion  = "1.51"
	oldestMinor = 24
	// writeTime is how long a client may take to read a reply or an event.
	writeTime = 30 * time.Second
)

// route matches every path that is served, with or without an API version such as "/v1.44".
var route = regexp.MustCompile(`^(?:/v1\.(\d{1,3}))?/(?:(_ping|version|events|networks/?|containers/json)|containers/(/?[^/]+)/json|networks/([^/]+))$`)

// refusalError is an error with its HTTP status, in the form of Docker's.
type refusalError struct {
	Message string `json:"message"`
	status  int
}

// Error returns the message.
func (e *refusalError) Error() string { return e.Message }

func refuse(status int, format string, args ...any) error {
	return &refusalError{fmt.Sprintf(format, args...), status}
}

type listedKey struct{}

// WithConnection is the ConnContext of the catalog's http.Server.
func WithConnection(ctx context.Context, _ net.Conn) context.Context {
	return context.WithValue(ctx, listedKey{}, new(atomic.Uint64))
}

// listedAt holds the number of the last event before a connection's latest list of containers. An event stream on the same
// connection continues from that event. Traefik lists first and subscribes afterwards, and would otherwise miss a change in
// between.
func listedAt(r *http.Request) *atomic.Uint64 {
	if number, is := r.Context().Value(listedKey{}).(*atomic.Uint64); is {
		return number
	}
	return new(atomic.Uint64)
}

func extendDeadline(w http.ResponseWriter) error {
	return http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTime))
}

// ServeHTTP implements http.Handler.
func (c *Catalog) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_ = extendDeadline(w) // on a closed connection, the reply fails too
	w.Header().Set("Api-Version", apiVersion)
	w.Header().Set("Ostype", runtime.GOOS)
	w.Header().Set("Content-Type", "application/json")
	var refusal *refusalError
	if errors.As(c.answer(w, r), &refusal) { // any other error means that the client has gone
		w.WriteHeader(refusal.status)
		_ = json.NewEncoder(w).Encode(refusal)
	}
}

func (c *Catalog) answer(w http.ResponseWriter, r *http.Request) error {
	match := route.FindStringSubmatch(r.URL.Path)
	if match == nil || (r.Method != http.MethodGet && r.Method != http.MethodHead) {
		return refuse(http.StatusForbidden, "this is dnet's read-only Docker API, which only lists containers, networks and events; use Docker's own socket")
	}
	version, call, containerName, networkName := match[1], strings.TrimSuffix(match[2], "/"), match[3], match[4]
	if minor, err := strconv.Atoi(version); err == nil && minor < oldestMinor {
		return refuse(http.StatusBadRequest, "client version 1.%d is too old; use 1.%d or later", minor, oldestMinor)
	}
	switch s := c.current.Load(); {
	case call == "_ping":
		w.Header().Set("Content-Type", "text/plain")
		_, err := io.WriteString(w, "OK")
		return err
	case call == "version":
		return json.NewEncoder(w).Encode(describeVersion(c.options.Version))
	case call == "events":
		return c.streamEvents(w, r)
	case call == "networks":
		return s.listNetworks(w, r)
	case networkName != "":
		return s.inspectNetwork(w, networkName)
	case containerName != "":
		one, err := s.find(containerName)
		if err != nil {
			return err
		}
		return json.NewEncoder(w).Encode(one.details())
	default:
		return s.listContainers(w, r)
	}
}

// listContainers answers GET /containers/json. The cluster knows no stopped containers, so the parameter "all" adds none.
func (s *snapshot) listContainers(w http.ResponseWriter, r *http.Request) error {
	selected, err := parseFilters(r, s.containerFilters())
	if err != nil {
		return err
	}
	limit, err := strconv.Atoi(cmp.Or(r.URL.Query().Get("limit"), "0"))
	if err != nil {
		return refuse(http.StatusBadRequest, "limit %q: want a number", r.URL.Query().Get("limit"))
	}
	all := s.matching(selected)
	if limit > 0 {
		all = all[:min(limit, len(all))]
	}
	listedAt(r).Store(s.lastEvent)
	// Encode one container at a time, so that a client that stops reading does not hold a copy of all labels in memory.
	_, err = io.WriteString(w, "[")
	encoder, separator := json.NewEncoder(w), ""
	for i := 0; i < len(all) && err == nil; i++ {
		_, err = io.WriteString(w, separator)
		err, separator = cmp.Or(err, encoder.Encode(all[i].summary())), ","
	}
	if err == nil {
		_, err = io.WriteString(w, "]\n")
	}
	return err
}

// matching returns the selected containers, the newest first.
func (s *snapshot) matching(selected func(*container) bool) (out []*container) {
	for c := range s.containers.Values() {
		if selected(c) {
			out = append(out, c)
		}
	}
	slices.SortFunc(out, func(a, b *container) int {
		return cmp.Or(b.listing.Created.Compare(a.listing.Created), cmp.Compare(a.id, b.id), cmp.Compare(a.host, b.host))
	})
	return out
}

// find returns a container by its ID, its name, or a prefix of its ID. If several have the name, it returns this host's.
func (s *snapshot) find(name string) (*container, error) {
	var found []*container
	for host := range s.hosts { // Traefik asks for every container after every event
		if c := s.containers.Get(key{host, name}); c != nil {
			found = append(found, c)
		}
	}
	if len(found) == 0 {
		found = s.matching(func(c *container) bool { return c.listing.Name == strings.TrimPrefix(name, "/") })
	}
	if i := slices.IndexFunc(found, func(c *container) bool { return c.host == "" }); i >= 0 {
		return found[i], nil
	}
	if len(found) == 0 {
		found = s.matching(func(c *container) bool { return strings.HasPrefix(c.id, name) })
	}
	switch len(found) {
	case 0:
		return nil, refuse(http.StatusNotFound, "No such container: %s", name)
	case 1:
		return found[0], nil
	}
	return nil, refuse(http.StatusBadRequest, "%q matches %d containers; give an ID, such as %.12s", name, len(found), found[0].id)
}
