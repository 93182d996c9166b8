package recorder

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/datamove"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

// fakeHost is the agent and the Docker of one host.
type fakeHost struct {
	agent.Host

	mu sync.Mutex
	// failing makes the requests that start with it fail. Those to the agent are "write BLOB", "pin" and "mark".
	failing string

	blobs map[string][]byte
	// files is the checksum of the directory confPath, and pins has the one that it had when each pin was made.
	files string
	pins  map[string]string
	// places has the paths that exist. Hosts with the same map share a file system.
	places map[string]datamove.Place

	containers []survey.Container
	// inspected is the answer for every container.
	inspected fleet.Details
	networks  []survey.Network
	volumes   []survey.Volume
	// tags has the ID of each tag's image.
	tags map[string]string
}

func newFakeHost() *fakeHost {
	return &fakeHost{
		blobs:     map[string][]byte{},
		pins:      map[string]string{},
		places:    map[string]datamove.Place{},
		inspected: fleet.Details{State: survey.State{Status: "running"}},
		tags:      map[string]string{},
	}
}

// newImage returns an image whose fingerprint depends on its ID.
func newImage(id string) *images.Image {
	return &images.Image{ID: id, Config: images.Config{Env: []string{"RELEASE=" + id}}}
}

// serve runs a request under the lock, unless it is to fail.
func (h *fakeHost) serve(request string, run func()) error {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.failing != "" && strings.HasPrefix(request, h.failing) {
		return syscall.EIO
	}
	run()

	return nil
}

func (h *fakeHost) ReadBlob(_ context.Context, _, name string) (data []byte, _ error) {
	err := h.serve("read "+name, func() { data = h.blobs[name] })

	return data, err
}

func (h *fakeHost) WriteBlob(_ context.Context, _, name string, data []byte) error {
	return h.serve("write "+name, func() { h.blobs[name] = data })
}

func (h *fakeHost) UpdatePins(_ context.Context, update mounted.PinUpdate) error {
	return h.serve("pin", func() {
		maps.DeleteFunc(h.pins, func(name, _ string) bool { return !slices.Contains(update.Keep, name) })
		for name := range update.Roots {
			h.pins[name] = cmp.Or(h.pins[name], h.files)
		}
	})
}

func (h *fakeHost) MarkData(_ context.Context, marking datamove.Marking) error {
	return h.serve("mark", func() { h.places[marking.Path] = datamove.Place{Exists: true, Mark: marking.Mark} })
}

func (h *fakeHost) RoundTrip(r *http.Request) (*http.Response, error) {
	reply := httptest.NewRecorder()
	reply.Header().Set("Date", time.Unix(1000, 0).UTC().Format(http.TimeFormat))

	if err := h.serve(r.Method+" "+r.URL.Path, func() { _ = json.NewEncoder(reply).Encode(h.answerDocker(r)) }); err != nil {
		return nil, err
	}

	return reply.Result(), nil
}

func (h *fakeHost) answerDocker(r *http.Request) any {
	kind, rest, _ := strings.Cut(r.URL.Path[1:], "/")
	id, _, _ := strings.Cut(rest, "/")

	switch request := r.Method + " " + kind; {
	case r.URL.Path == "/containers/json":
		return h.containers
	case request == "GET containers":
		return h.inspected
	case request == "GET volumes":
		return map[string]any{"Volumes": h.volumes}
	case request == "GET networks":
		return h.networks
	case request == "POST networks":
		var network survey.Network
		_ = json.NewDecoder(r.Body).Decode(&network)
		network.ID = network.Name
		h.networks = append(h.listNetworksExcept(network.ID), network)
	case request == "DELETE networks":
		h.networks = h.listNetworksExcept(id)
	case r.URL.Path == "/images/json":
		return lists.Map(lists.SortedKeys(h.tags), func(tag string) any { return map[string]any{"Id": h.tags[tag], "RepoTags": []string{tag}} })
	case request == "GET images":
		image := newImage(id)
		image.RepoTags = lists.Filter(lists.SortedKeys(h.tags), func(tag string) bool { return h.tags[tag] == id })
		return image
	case request == "POST images":
		h.tags[r.FormValue("repo")+":"+r.FormValue("tag")] = id
	case request == "DELETE images":
		delete(h.tags, rest)
	}

	return nil
}

func (h *fakeHost) listNetworksExcept(id string) []survey.Network {
	return lists.Filter(h.networks, func(n survey.Network) bool { return n.ID != id })
}

// listKept returns the IDs of the images that the host keeps, and the checksums of its pins.
func (h *fakeHost) listKept() [][]string {
	return [][]string{slices.Sorted(maps.Values(h.tags)), slices.Sorted(maps.Values(h.pins))}
}
