package runtimes

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"time"
)

// api is the path of a Unix socket that serves the Docker Engine API, as podman's also does. Request paths have no version, so
// each runtime uses its own.
type api string

// largestReply bounds a reply, in bytes. A network with 1,000 containers takes 300 KB.
const largestReply = 24 << 20

// container is the part of GET /containers/ID/json that is used.
type container struct {
	ID    string `json:"Id"`
	Name  string
	Image string
	State struct {
		Running bool
		Health  struct{ Status string }
	}
	Config          struct{ Labels map[string]string }
	NetworkSettings struct {
		// Ports are by the container's port, such as "80/tcp".
		Ports    map[string][]struct{ HostPort string }
		Networks map[string]struct {
			EndpointID string
			Aliases    []string
		}
	}
}

func (a api) open(ctx context.Context, path string) (io.ReadCloser, error) {
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", string(a))
	}}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://runtime"+path, nil)
	if err != nil {
		return nil, err
	}
	reply, err := transport.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	if reply.StatusCode != http.StatusOK {
		_ = reply.Body.Close() // read only
		return nil, fmt.Errorf("GET %s: %s", request.URL.Path, reply.Status)
	}
	return reply.Body, nil
}

func get[T any](ctx context.Context, a api, path string) (out T, _ error) {
	body, err := a.open(ctx, path)
	if err != nil {
		return out, err
	}
	defer body.Close() //nolint:errcheck // read only
	err = json.NewDecoder(io.LimitReader(body, largestReply)).Decode(&out)
	return out, err
}

// inspect blocks while the container starts.
func (a api) inspect(ctx context.Context, name string) (container, error) {
	return get[container](ctx, a, "/containers/"+url.PathEscape(name)+"/json")
}

// nameOf returns the name of an endpoint's container. Docker answers this while the container starts.
func (a api) nameOf(ctx context.Context, networkID, endpointID string) (string, error) {
	network, err := get[struct {
		Containers map[string]struct{ Name, EndpointID string }
	}](ctx, a, "/networks/"+url.PathEscape(networkID))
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

// labelsOf returns a container's labels. Docker answers this, too, while the container starts.
func (a api) labelsOf(ctx context.Context, name string) (map[string]string, error) {
	list, err := get[[]struct{ Labels map[string]string }](ctx, a,
		"/containers/json?all=1&filters="+url.QueryEscape(fmt.Sprintf(`{"name":[%q]}`, "^/"+regexp.QuoteMeta(name)+"$")))
	if err != nil || len(list) != 1 {
		return nil, err
	}
	return list[0].Labels, nil
}

func (a api) imageLabels(ctx context.Context, id string) (map[string]string, error) {
	if id == "" || id == "sha256:" { // podman run --rootfs
		return nil, nil
	}
	image, err := get[struct {
		Config struct{ Labels map[string]string }
	}](ctx, a, "/images/"+url.PathEscape(id)+"/json")
	return image.Config.Labels, err
}

// events calls subscribed once, and then changed with the ID of each container whose name, health or networks change. It returns
// when the stream ends.
func (a api) events(ctx context.Context, subscribed func(), changed func(id string)) error {
	const filters = `{"type":["container","network"],"event":["health_status","rename","connect","disconnect"]}`
	// Docker sends the header before it subscribes. "since" covers the gap.
	body, err := a.open(ctx, "/events?since="+strconv.FormatInt(time.Now().Unix(), 10)+"&filters="+url.QueryEscape(filters))
	if err != nil {
		return err
	}
	defer body.Close() //nolint:errcheck // read only
	subscribed()
	for decoder := json.NewDecoder(body); ; {
		var event struct {
			Type  string
			Actor struct {
				ID         string
				Attributes map[string]string
			}
		}
		if err := decoder.Decode(&event); err != nil {
			return err
		}
		if event.Type == "network" {
			event.Actor.ID = event.Actor.Attributes["container"]
		}
		changed(event.Actor.ID)
	}
}
