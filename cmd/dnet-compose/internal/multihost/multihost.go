// Package multihost presents the Docker daemons of several hosts as one. It merges their lists and events, and sends a request about a
// container to that container's host. Requests about images go to the local Docker. It refuses everything else, so a client can
// neither undo the placement of a project nor delete its named volumes.
//
// A host's answers are untrusted. No host gets the requests for another host's container by repeating its name or ID.
package multihost

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"regexp"
	"strings"
	"sync"

	"github.com/docker/libnetwork/httpapi"
)

// Host is one Docker daemon.
type Host struct {
	// Name identifies the host in messages, and in the functions of Config.
	Name      string
	Transport http.RoundTripper
	// SSHCommand is the start of a command line that runs a program on the host. It is empty for the local host.
	SSHCommand string
	// ListEndpoints returns the endpoints of the host's dnet daemon, or nil if that does not answer. It may be nil.
	ListEndpoints func(context.Context) []httpapi.Endpoint
}

// Config describes the hosts. Each of its functions may be nil.
type Config struct {
	// Hosts are in the order of preference.
	Hosts []Host
	// KeepsHostOrder lists containers in that order, and not the newest first.
	KeepsHostOrder bool
	// OmitsServicePorts leaves the ports of dnet's services out of the list of containers.
	OmitsServicePorts bool
	// Local is the Docker that gets the requests about images. Without it, images can only be inspected.
	Local http.RoundTripper
	// Incomplete is true if there are further hosts, which could not be reached.
	Incomplete bool
	// HostsOf returns the hosts on which a container with this name belongs, or nil if the name is not the project's.
	HostsOf func(container string) []string
	// Hides reports whether a container is left out of lists.
	Hides func(host string, labels map[string]string) bool
	// FindNetwork returns the dnet network with a name, or the zero value. Without it, networks cannot be inspected.
	FindNetwork func(ctx context.Context, name string) httpapi.Network
	// Committed is called when a host has created an image from a container.
	Committed func(host string)
}

// Docker is an http.RoundTripper that implements a part of Docker's API for all hosts.
type Docker struct {
	config Config
	hosts  []*host
	// local is nil without Config.Local.
	local *host

	mu sync.Mutex
	// failures holds the error of each host that has been left out of a merged answer.
	failures map[*host]error
	// index lists all containers, as of the last call of refreshIndex. It is nil before the first.
	index []container
	// claims maps the ID of a container to all hosts that have ever listed it, and execs that of an exec to its host.
	claims map[string][]*host
	execs  map[string]*host
}

// New returns the Docker of all hosts.
func New(config Config) *Docker {
	d := &Docker{
		config:   config,
		hosts:    newHosts(config.Hosts),
		failures: map[*host]error{},
		claims:   map[string][]*host{},
		execs:    map[string]*host{},
	}
	if config.Local != nil {
		d.local = &host{Host: Host{Name: "the local Docker", Transport: config.Local}}
	}
	return d
}

// Err returns the errors of the hosts that have been left out of an answer, or nil if all answers were complete.
func (d *Docker) Err() error {
	d.mu.Lock()
	defer d.mu.Unlock()

	var errs []error
	for _, h := range d.hosts {
		errs = append(errs, d.failures[h])
	}
	return errors.Join(errs...)
}

// RoundTrip implements http.RoundTripper. It reports errors in replies, as Docker does.
func (d *Docker) RoundTrip(r *http.Request) (*http.Response, error) {
	reply, err := d.route(r)
	if err == nil {
		return reply, nil
	}

	if r.Body != nil { // a RoundTripper must close it, even if no host has got the request
		_ = r.Body.Close() // read only
	}
	status := http.StatusBadGateway
	if refusal, ok := errors.AsType[*apiError](err); ok {
		status = refusal.status
	}
	return jsonReply(r, status, map[string]string{"message": err.Error()})
}

var versionPrefix = regexp.MustCompile(`^/v[\d.]+`)

// route passes a request to the method for its endpoint of Docker's API, and refuses all other endpoints.
func (d *Docker) route(r *http.Request) (*http.Response, error) {
	route := versionPrefix.ReplaceAllString(r.URL.Path, "")
	if route != path.Clean(route) { // with "..", an allowed prefix could lead to a refused endpoint
		return nil, errorf(http.StatusBadRequest, "the path %q is not canonical", route)
	}

	switch r.Method + " " + route {
	case "HEAD /_ping", "GET /_ping", "GET /version":
		return d.sendToOldestHost(r)
	case "GET /info":
		return d.askInTurn(r, d.responsiveHosts())
	case "GET /containers/json":
		return d.listContainers(r)
	case "GET /volumes":
		return d.listVolumes(r)
	case "GET /events":
		return d.mergeEvents(r)
	case "POST /commit":
		return d.commit(r)
	case "POST /containers/create":
		return nil, d.refuseCreation(r)
	}
	if reply, isHandled, err := d.routeImageRequest(r, route); isHandled {
		return reply, err
	}

	return d.routeObjectRequest(r, route)
}

// routeObjectRequest handles the paths of the form /KIND/REFERENCE/ACTION, and refuses all others.
func (d *Docker) routeObjectRequest(r *http.Request, route string) (*http.Response, error) {
	kind, rest, _ := strings.Cut(strings.TrimPrefix(route, "/"), "/")
	reference, action, _ := strings.Cut(rest, "/")
	hasAction := action != "" || r.Method == http.MethodDelete // a removal has none in its path
	switch {
	case kind == "containers" && reference != "" && hasAction:
		return d.sendToContainer(r, reference, action)
	case kind == "networks" && reference != "" && action == "" && r.Method == http.MethodGet && d.config.FindNetwork != nil:
		return d.inspectNetwork(r)
	case kind == "exec" && action != "":
		return d.sendToExec(r, reference)
	}
	return nil, errorf(http.StatusForbidden,
		"this socket shows all hosts, but %s %s concerns a single one; run docker on that host", r.Method, route)
}

// apiError is an error with the HTTP status that Docker's API uses for it.
type apiError struct {
	status  int
	message string
}

func errorf(status int, format string, args ...any) error {
	return &apiError{status: status, message: fmt.Sprintf(format, args...)}
}

// Error implements error.
func (e *apiError) Error() string { return e.message }
