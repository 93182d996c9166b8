package runtimes

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
)

// api holds this package's requests to the Docker Engine API, which podman serves too.
type api struct{ *dockerapi.Client }

// largestReply is the maximum size of an API response, in bytes. It also limits the files that cache parts of a response.
const largestReply = dockerapi.LargestReply

// container holds the fields that this package uses from the response to GET /containers/ID/json.
type container struct {
	ID      string `json:"Id"`
	Name    string
	Image   string
	Created string
	// ResolvConfPath is the host's path of the container's resolv.conf.
	ResolvConfPath string
	State          struct {
		Running, Paused bool
		Pid             int
		StartedAt       string
		Health          struct{ Status string }
	}
	Config struct {
		// Image is the image name as the user wrote it, such as "nginx:1". The top-level Image field holds the image's ID.
		Image  string
		Labels map[string]string
		// ExposedPorts is keyed by container port, such as "80/tcp".
		ExposedPorts map[string]struct{}
		StopSignal   string
		// StopTimeout is in seconds; nil means the default, and a negative value no limit.
		StopTimeout *int
	}
	HostConfig struct {
		// PortBindings are the requested ports. A host port may be empty or a range.
		PortBindings    map[string][]struct{ HostIP, HostPort string }
		PublishAllPorts bool
		// DNS lists the servers of --dns.
		DNS []string
		// Privileged and CapAdd grant capabilities beyond the runtime's defaults.
		Privileged bool
		CapAdd     []string
	}
	NetworkSettings struct {
		// SandboxKey is the path of the container's network namespace, which changes each time the container starts.
		SandboxKey string
		// Ports is keyed by container port, such as "80/tcp".
		Ports    map[string][]struct{ HostIP, HostPort string }
		Networks map[string]attachment
	}

	// asked is when the request was sent.
	asked time.Time
}

// attachment is a container's endpoint, as its runtime reports it.
type attachment struct {
	NetworkID, EndpointID        string
	Aliases, Links               []string
	GwPriority                   int
	IPAddress, GlobalIPv6Address reportedAddress
	Gateway, IPv6Gateway         reportedAddress
	// DNSNames are the container's name, aliases, short ID and host name. Only Docker 25 and later report them.
	DNSNames   []string
	IPAMConfig struct {
		IPv4Address, IPv6Address reportedAddress
		LinkLocalIPs             []netip.Addr
	}
}

// reportedAddress is an optional IP address in a runtime's reply. For a missing address, podman sends "<nil>" and Docker sends "".
type reportedAddress struct{ netip.Addr }

// UnmarshalText implements encoding.TextUnmarshaler. It never fails, because an error would discard the whole reply, with the container's labels and health.
func (a *reportedAddress) UnmarshalText(text []byte) error {
	parsed, _ := netip.ParseAddr(string(text)) // zero if it is no address
	a.Addr = parsed.Unmap()
	return nil
}

// hasNetAdmin reports whether a Docker container has CAP_NET_ADMIN.
func (c container) hasNetAdmin() bool {
	return c.HostConfig.Privileged || slices.ContainsFunc(c.HostConfig.CapAdd, func(name string) bool {
		name = strings.TrimPrefix(strings.ToUpper(name), "CAP_")
		return name == "NET_ADMIN" || name == "ALL"
	})
}

// health returns "paused", "starting" or "unhealthy" if the container cannot serve traffic, and "" if it can. A paused
// container is reported because it completes TCP handshakes but answers no requests.
func (c container) health() string {
	switch status := c.State.Health.Status; {
	case c.State.Paused:
		return healthPaused
	case status == "starting", status == "unhealthy":
		return status
	}
	return ""
}

// errNotFound is returned when a runtime does not have a container or image.
var errNotFound = dockerapi.ErrNotFound

func get[T any](ctx context.Context, a api, path string) (T, error) {
	return dockerapi.Get[T](ctx, a.Client, path)
}

// inspect returns a container's details. The runtime blocks the request while the container starts.
func (a api) inspect(ctx context.Context, name string) (container, error) {
	asked := time.Now()
	c, err := get[container](ctx, a, "/containers/"+url.PathEscape(name)+"/json")
	c.asked = asked
	return c, err
}

// network holds the fields that this package uses from the response to GET /networks/ID.
type network struct {
	Name, Driver string
	Internal     bool
	Containers   map[string]struct{ Name, EndpointID string }
}

func (a api) network(ctx context.Context, id string) (network, error) {
	return get[network](ctx, a, "/networks/"+url.PathEscape(id))
}

// nameOf returns the name of an endpoint's container. It inspects the network, because Docker answers that request even
// while the container is still starting.
func (a api) nameOf(ctx context.Context, networkID, endpointID string) (string, error) {
	network, err := a.network(ctx, networkID)
	if err != nil {
		return "", err
	}
	for _, c := range network.Containers {
		if c.EndpointID == endpointID && c.Name != "" {
			return c.Name, nil
		}
	}
	return "", fmt.Errorf("network %.12s has no endpoint %.12s", networkID, endpointID)
}

// listed is an entry of GET /containers/json.
type listed struct {
	ID              string `json:"Id"`
	ImageID         string
	Names           []string
	State           string
	Labels          map[string]string
	HostConfig      struct{ NetworkMode string }
	NetworkSettings struct {
		Networks map[string]struct{ NetworkID, EndpointID string }
	}
}

// find returns the list entry of the container with the given name, or the zero value if there is none. Docker answers
// this request even while the container is starting.
func (a api) find(ctx context.Context, name string) (listed, error) {
	list, err := a.list(ctx, byNames(name))
	if err != nil || len(list) != 1 {
		return listed{}, err
	}
	return list[0], nil
}

// filters selects the containers that have one of the values for each key.
type filters map[string][]string

// byNames selects the containers with exactly these names.
func byNames(names ...string) filters {
	out := make(filters)
	for _, name := range names {
		out["name"] = append(out["name"], "^/"+regexp.QuoteMeta(name)+"$")
	}
	return out
}

// list returns the selected containers, running or not.
func (a api) list(ctx context.Context, selected filters) ([]listed, error) {
	text, err := json.Marshal(selected)
	if err != nil {
		return nil, err
	}
	return get[[]listed](ctx, a, "/containers/json?all=1&filters="+url.QueryEscape(string(text)))
}

func (a api) imageLabels(ctx context.Context, id string) (map[string]string, error) {
	if id == "" || id == "sha256:" { // a container from "podman run --rootfs" has no image
		return nil, nil
	}
	image, err := get[struct {
		Config struct{ Labels map[string]string }
	}](ctx, a, "/images/"+url.PathEscape(id)+"/json")
	return image.Config.Labels, err
}

// listener holds the callbacks for a runtime's events. The subscribed callback runs once, when the event stream is
// open. After that, the changed callback runs when a container's name, state or networks change, and the removed
// callback runs when a container is removed.
type listener struct {
	subscribed       func()
	changed, removed func(id string)
	// reloaded, paused and signalled are set only for Docker. signalled runs just after a signal has been sent to a container.
	reloaded  func()
	paused    func(id string)
	signalled func(id string, signal int, at time.Time)
}

// events passes the runtime's events to l until the stream ends.
func (a api) events(ctx context.Context, l listener) error {
	types, actions := `"container","network"`, `"health_status","rename","connect","disconnect","pause","unpause","destroy","remove"`
	if l.signalled != nil {
		types, actions = types+`,"daemon"`, actions+`,"create","kill","reload"`
	} else {
		actions += `,"start"` // podman 4 restarts a container in its old namespace, without calling the plugin
	}
	selected := `{"type":[` + types + `],"event":[` + actions + `]}`
	// Docker sends the response header before it subscribes to events. The "since" parameter replays any events from
	// that gap.
	body, err := a.Open(ctx, "/events?since="+strconv.FormatInt(time.Now().Unix(), 10)+"&filters="+url.QueryEscape(selected))
	if err != nil {
		return err
	}
	defer body.Close() //nolint:errcheck // read only
	l.subscribed()
	for decoder := json.NewDecoder(body); ; {
		var event struct {
			Type, Action string
			TimeNano     int64
			Actor        struct {
				ID         string
				Attributes map[string]string
			}
		}
		if err := decoder.Decode(&event); err != nil {
			return err
		}
		switch ended := event.Action == "destroy" || event.Action == "remove"; {
		case event.Type == "network" && (ended || event.Action == "create"):
		case event.Type == "network":
			l.changed(event.Actor.Attributes["container"])
		case ended:
			l.removed(event.Actor.ID)
		case event.Action == "reload" && l.reloaded != nil:
			l.reloaded()
		case event.Action == "pause" && l.paused != nil:
			l.paused(event.Actor.ID)
		case event.Action == "kill" && l.signalled != nil:
			signal, _ := strconv.Atoi(event.Actor.Attributes["signal"]) // zero is no signal
			l.signalled(event.Actor.ID, signal, time.Unix(0, event.TimeNano))
		default:
			l.changed(event.Actor.ID)
		}
	}
}
