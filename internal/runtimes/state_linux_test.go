package runtimes

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/plugin/protocol"
	"github.com/docker/libnetwork/internal/runtimes/docker/lease"
	"github.com/docker/libnetwork/internal/runtimes/docker/server"
)

// fakeAPI serves replies by path, as Docker and podman do. Other paths get a 404, and the reply "broken" a 500.
type fakeAPI struct {
	replies sync.Map
	events  chan string
}

func (h *host) serveAPI() *fakeAPI {
	a := &fakeAPI{events: make(chan string)}
	listener, err := net.Listen("unix", h.socket)
	ok(h.t, err)
	s := &http.Server{Handler: a, ReadHeaderTimeout: kerneltest.Limit}
	go func() { _ = s.Serve(listener) }()
	h.t.Cleanup(func() { _ = s.Close() })
	return a
}

func (a *fakeAPI) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	for r.URL.Path == "/events" {
		_ = http.NewResponseController(w).Flush()
		select {
		case <-r.Context().Done():
			return
		case event := <-a.events:
			var action, id string
			var signal, at int64
			_, _ = fmt.Sscan(event, &action, &id, &signal, &at) // only "kill" has all four
			if strings.Contains(r.URL.Query().Get("filters"), `"`+action+`"`) {
				_, _ = fmt.Fprintf(w, `{"Type": "container", "Action": %q, "timeNano": %d, "Actor": {"ID": %q, "Attributes": {"signal": "%d"}}}`, action, at, id, signal)
			}
		}
	}
	switch reply, found := a.replies.Load(r.URL.Path); {
	case !found:
		http.NotFound(w, r)
	case reply == "silent":
		<-r.Context().Done()
	case reply == "broken":
		w.WriteHeader(http.StatusInternalServerError)
	default:
		_, _ = fmt.Fprint(w, reply)
	}
}

func (a *fakeAPI) container(name, image, state, labels string) {
	a.replies.Store("/containers/id-"+name+"/json", fmt.Sprintf(`{"Id": "id-%s", "Name": "/%[1]s", "Image": %q, "State": {%s}, "Config": {"Labels": {%s}}}`, name, image, state, labels))
}

func (a *fakeAPI) image(id, labels string) {
	a.replies.Store("/images/"+id+"/json", `{"Config": {"Labels": {`+labels+`}}}`)
}

func (h *host) sandboxOf(m member) *cnm.Sandbox {
	return h.View().Sandbox(h.View().Endpoint(m.endpoint).SandboxID)
}

func (h *host) awaitReady(want int) {
	h.t.Helper()
	await(h.t, fmt.Sprint(want, " ready backends"), func() bool {
		ready := 0
		for _, s := range h.Services(h.t.Context(), h.network.ID) {
			ready += s.Ready()
		}
		return ready == want
	})
}

// attach is start for a container that the test ends itself.
func (h *host) attach(name string) (stop func()) {
	sb, _, err := h.Attach(h.t.Context(), engine.Sandbox{ContainerID: "id-" + name}, engine.Endpoint{
		NetworkID: h.network.ID, Labels: map[string]string{cnm.LabelPodmanName: name, cnm.LabelRuntimeLabels: cnm.LabelsPending},
	})
	ok(h.t, err)
	return func() { ok(h.t, h.DeleteSandbox(context.Background(), sb)) }
}

func TestPausedBackend(t *testing.T) {
	h := newHost(t)
	a := h.serveAPI()
	a.container("www", "", ``, `"dnet.service": "shop"`)
	h.start("www")
	h.awaitReady(1)
	a.container("www", "", `"Paused": true`, `"dnet.service": "shop"`)
	a.events <- "pause id-www"
	h.awaitReady(0)
	a.container("www", "", ``, `"dnet.service": "shop"`)
	a.events <- "unpause id-www"
	h.awaitReady(1)
}

func TestContainerOutlivesImage(t *testing.T) {
	h := newHost(t)
	a := h.serveAPI()
	for _, name := range []string{"old", "never"} {
		a.container(name, "app", ``, `"dnet.service": "shop"`)
	}
	a.replies.Store("/images/app/json", "broken")
	stop := h.attach("old")
	await(t, "the problem", func() bool { return strings.Contains(h.View().Sandboxes()[0].Runtime.Problem, "cannot read its image") })
	a.image("app", ``)
	h.awaitReady(1)
	stop()
	h.awaitReady(0)

	a.replies.Delete("/images/app/json")
	h.follow(Options{Podman: h.socket})
	stop = h.attach("old")
	h.awaitReady(1)
	never := h.start("never")
	h.awaitMark("", never)
	if problem := h.sandboxOf(never).Runtime.Problem; h.View().Endpoint(never.endpoint).Service != "" || !strings.Contains(problem, "image was deleted") {
		t.Errorf("a container whose image was never read is a backend, or has the problem %q", problem)
	}
	stop()

	directory := filepath.Join(h.Config.DataDir, "image-labels", "podman")
	awaitFiles := func(want int) {
		t.Helper()
		await(t, fmt.Sprint(want, " stored verdicts"), func() bool { files, _ := os.ReadDir(directory); return len(files) == want })
	}
	ok(t, labelCacheDir(directory).store("id-unnoticed", nil))
	a.replies.Store("/containers/json", `[{"Id": "id-old"}]`)
	h.follow(Options{Podman: h.socket})
	awaitFiles(1)
	await(t, "the removed container to be forgotten", func() bool {
		a.events <- "remove id-old" // the stream of the earlier follower may still take one
		_, found := labelCacheDir(directory).load("id-old")
		return !found
	})
}

func TestDistrustedImageLabels(t *testing.T) {
	h := newHost(t)
	a := h.serveAPI()
	a.image("plain", `"role": "none"`)
	a.image("claims", `"role": "web"`)
	a.image("database", `"role": "db"`)
	a.container("db", "database", ``, `"role": "db"`)
	a.container("other", "plain", ``, `"role": "none"`)
	for name, image := range map[string]string{"web": "plain", "stranger": "claims", "orphan": "deleted"} {
		a.container(name, image, ``, `"role": "web"`)
	}
	db, other, web, stranger, orphan := h.start("db"), h.start("other"), h.start("web"), h.start("stranger"), h.start("orphan")
	h.awaitMark("", db, other, web, stranger, orphan)
	for _, distrust := range []bool{false, true, false} {
		h.follow(Options{Podman: h.socket, DistrustImages: distrust})
		for _, m := range []member{db, stranger, orphan} {
			await(t, "the setting", func() bool { return h.sandboxOf(m).Runtime.Image.Distrusted == distrust })
		}
		ok(t, h.WaitIdle(t.Context()))
		h.wantReach(web, db, true)
		h.wantReach(other, db, false) // its image's label still protects it
		h.wantReach(stranger, db, !distrust)
		h.wantReach(orphan, db, !distrust)
	}
}

// By default, an image's labels grant nothing, except to the containers that had these rights before.
func TestOnlyOldContainersKeepImageRights(t *testing.T) {
	h := newHost(t)
	a := h.serveAPI()
	a.image("plain", `"role": "none"`)
	a.image("claims", `"role": "web"`)
	a.container("db", "plain", ``, `"role": "db"`)
	for _, name := range []string{"running", "stopped", "new"} {
		a.container(name, "claims", ``, `"role": "web"`)
	}
	db, running := h.start("db"), h.start("running")
	h.awaitMark("", db, running)

	// Release 0.10.0 has written this file for a container that is stopped during the upgrade.
	cache := filepath.Join(h.Config.DataDir, "image-labels", "podman")
	ok(t, os.WriteFile(filepath.Join(cache, "id-stopped"), []byte(`["role"]`), 0o600))

	h.follow(Options{Podman: h.socket, DistrustNewImages: true})
	stopped, fresh := h.start("stopped"), h.start("new")
	h.awaitMark("", stopped, fresh)
	ok(t, h.WaitIdle(t.Context()))

	for m, isOld := range map[member]bool{running: true, stopped: true, fresh: false} {
		h.wantReach(m, db, isOld)
		if rights := cnm.EndingImageRights(h.View(), h.sandboxOf(m)); (len(rights) == 1 && rights[0].Labels == "role=web") != isOld {
			t.Errorf("%s will lose the rights %v", h.sandboxOf(m).Called(), rights)
		}
	}
}

// dockerHost plays Docker's side of the plugin protocol, on the network "app".
type dockerHost struct {
	*host
	api        *fakeAPI
	plugin     *server.Server
	containers *Containers
	// config holds more fields of the containers' Config, each followed by a comma.
	config string
	// pid is what the API reports as the containers' main process.
	pid int
}

func newDockerHost(t *testing.T) *dockerHost {
	h := &dockerHost{host: newHost(t)}
	h.api = h.serveAPI()
	book, err := lease.Open(t.Context(), memory.New(), lease.Options{})
	ok(t, err)
	cover := func(ctx context.Context, id string, requested []cnm.PortBinding) error {
		return CoverPorts(ctx, Options{Engine: h.Engine, Log: slog.New(slog.DiscardHandler)}, id, requested)
	}
	h.plugin, err = server.New(server.Options{Name: "dnet", Controller: h.Engine, Leases: book, EngineSocket: h.socket, CoverPorts: cover})
	ok(t, err)
	h.call(protocol.CreateNetwork, protocol.CreateNetworkRequest{NetworkID: "n", Options: map[string]any{"network": "app"}})
	h.restart(h.socket)
	return h
}

func (h *dockerHost) restart(socket string) {
	h.containers = NewContainers(socket)
	h.follow(Options{Plugin: "dnet", Containers: h.containers, RemoveEnded: h.plugin.RemoveEnded})
}

func (h *dockerHost) try(method string, request any) *httptest.ResponseRecorder {
	h.t.Helper()
	text, err := json.Marshal(request)
	ok(h.t, err)
	reply := httptest.NewRecorder()
	h.plugin.ServeHTTP(reply, httptest.NewRequest(http.MethodPost, "/"+method, bytes.NewReader(text)))
	return reply
}

func (h *dockerHost) call(method string, request any) []byte {
	h.t.Helper()
	reply := h.try(method, request)
	if reply.Code != http.StatusOK {
		h.t.Fatalf("%s: %s", method, reply.Body)
	}
	return reply.Body.Bytes()
}

// run starts a backend. Its key is a symbolic link to its namespace, so that the test can hide the namespace.
func (h *dockerHost) run(name string) (key, namespace, link string) {
	key, namespace = filepath.Join(h.t.TempDir(), name), kerneltest.NewNamespace(h.t)
	ok(h.t, os.Symlink(namespace, key))
	h.call(protocol.CreateEndpoint, protocol.CreateEndpointRequest{NetworkID: "n", EndpointID: name})
	var joined protocol.JoinReply
	ok(h.t, json.Unmarshal(h.call(protocol.Join, protocol.JoinRequest{NetworkID: "n", EndpointID: name, SandboxKey: key}), &joined))
	link = joined.InterfaceName.SrcName
	ok(h.t, kerneltest.Do(h.HostNamespace(), exec.Command("ip", "link", "set", link, "netns", namespace).Run))
	h.api.replies.Store("/networks/n", fmt.Sprintf(`{"Containers": {"x": {"Name": %q, "EndpointID": %[1]q}}}`, name))
	h.api.replies.Store("/containers/json", `[]`)
	h.report(name, true)
	return key, namespace, link
}

func (h *dockerHost) report(name string, running bool) {
	h.api.replies.Store("/containers/"+name+"/json", fmt.Sprintf(
		`{"Id": %q, "Name": "/%[1]s", "State": {"Running": %t, "Pid": %d}, "Config": {%s "Labels": {"dnet.service": "shop"}}, "NetworkSettings": {"Networks": {"app": {"EndpointID": %[1]q}}}}`,
		name, running, h.pid, h.config))
}

func (h *dockerHost) awaitGone() {
	h.t.Helper()
	await(h.t, "the records to go", func() bool { return len(h.View().Sandboxes())+len(h.View().Endpoints()) == 0 })
}

func TestPauseCountsWithoutAnInspection(t *testing.T) {
	h := newDockerHost(t)
	h.run("www")
	h.awaitReady(1)
	h.awaitSettings("www")
	h.api.replies.Store("/containers/www/json", "broken")
	h.api.events <- "pause www"
	h.awaitReady(0)
	h.report("www", true) // the container runs again, and no event says so
	h.awaitReady(1)
}

func TestInspectionFromBeforeAPauseDoesNotUndoIt(t *testing.T) {
	h := newDockerHost(t)
	h.run("www")
	h.awaitReady(1)
	h.stop()

	f := newFollower(Options{Engine: h.Engine, Plugin: "dnet", Containers: NewContainers(h.socket), Log: slog.New(slog.DiscardHandler)})
	earlier, err := f.docker.inspect(t.Context(), "www")
	ok(t, err)
	f.markPaused(t.Context(), "www")

	if err := f.describe(t.Context(), &f.docker, h.View().Sandboxes()[0], &earlier); !errors.Is(err, errAgain) {
		t.Errorf("got %v, want another inspection", err)
	}
	h.awaitReady(0)

	ok(t, f.describe(t.Context(), &f.docker, h.View().Sandboxes()[0], nil))
	h.awaitReady(1)
}

// After a boot the namespace is gone, and the repair has left both ends of the veth pair on the host.
func TestDeadContainerWithoutDocker(t *testing.T) {
	h := newDockerHost(t)
	key, namespace, link := h.run("www")
	h.awaitReady(1)
	h.stop()
	ok(t, os.Remove(key))
	ok(t, kerneltest.Do(namespace, exec.Command("ip", "link", "set", link, "netns", h.HostNamespace()).Run))
	h.restart(h.socket + "-absent")
	h.awaitGone()
}

func TestDeadContainerByDockersWord(t *testing.T) {
	h := newDockerHost(t)
	key, _, _ := h.run("www")
	h.awaitReady(1)

	// A namespace that the daemon cannot see proves nothing while the container has its link.
	ok(t, os.Rename(key, key+"-hidden"))
	h.restart(h.socket)
	await(t, "the problem", func() bool {
		all := h.View().Sandboxes()
		return len(all) == 1 && strings.Contains(all[0].Runtime.Problem, "cannot see its namespace")
	})
	h.awaitReady(1)

	ok(t, os.Rename(key+"-hidden", key))
	h.report("www", false)
	h.restart(h.socket)
	h.awaitReady(0)
	ok(t, os.Remove(key))
	h.awaitGone()
}

// A stored listing must be dropped as soon as the settings no longer allow it. Its labels must not stay visible to the cluster until the
// runtime answers, which it never does in this test.
func TestListingEndsWithItsSetting(t *testing.T) {
	h := newHost(t)
	m := h.start("www")
	for _, o := range []Options{{}, {List: true, DistrustImages: true}} {
		h.stop()
		ok(t, h.EditContainer(t.Context(), h.sandboxOf(m), func(sb *cnm.Sandbox, _ []*cnm.Endpoint) {
			sb.Runtime.Listing = &cnm.Listing{Labels: map[string]string{"users": "a,b"}}
		}))
		h.follow(o)
		await(t, "the end of the listing", func() bool { return h.sandboxOf(m).Runtime.Listing == nil })
	}
}
