package runtimes

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for range kerneltest.Poll(kerneltest.Limit) {
		if done() {
			return
		}
	}
	t.Fatal("waited in vain for " + what)
}

// host has the network "app", on which only role=web may reach role=db, and follows a podman at socket.
type host struct {
	*engine.Engine
	t       *testing.T
	network *engine.Network
	socket  string
	// stop ends the follower.
	stop func()
}

func newHost(t *testing.T) *host {
	kerneltest.RequireRoot(t)
	dir := t.TempDir()
	e, err := engine.Open(t.Context(), engine.Config{HostNamespace: kerneltest.NewNamespace(t), DataDir: dir, ExecRoot: filepath.Join(dir, "run")})
	ok(t, err)
	h := &host{Engine: e, t: t, socket: filepath.Join(dir, "s")}
	h.network, err = h.CreateNetwork(t.Context(), engine.Network{Name: "app", Driver: "bridge", EnableIPv4: true})
	ok(t, err)
	ok(t, h.CreatePolicy(t.Context(), h.network, engine.Policy{
		Name: "db", To: map[string]string{"role": "db"}, From: []cnm.PolicyPeer{{Labels: map[string]string{"role": "web"}}},
	}))
	t.Cleanup(func() { e.Close() })
	h.follow(Options{Podman: h.socket})
	return h
}

// follow replaces the host's follower, as a restart of the daemon does.
func (h *host) follow(o Options) {
	if h.stop != nil {
		h.stop()
	}
	ctx, cancel := context.WithCancel(h.t.Context())
	var group sync.WaitGroup
	o.Engine, o.Log = h.Engine, slog.New(slog.DiscardHandler)
	group.Go(func() { Follow(ctx, o) })
	h.stop = func() { cancel(); group.Wait() }
	h.t.Cleanup(h.stop)
}

type member struct{ namespace, address, endpoint string }

// start connects a container as the netavark plugin does.
func (h *host) start(name string) member {
	sb, ep, err := h.Attach(h.t.Context(), engine.Sandbox{ContainerID: "id-" + name}, engine.Endpoint{
		NetworkID: h.network.ID, Labels: map[string]string{cnm.LabelPodmanName: name, cnm.LabelRuntimeLabels: cnm.LabelsPending},
	})
	ok(h.t, err)
	h.t.Cleanup(func() { ok(h.t, h.DeleteSandbox(context.Background(), sb)) })
	kerneltest.Serve(h.t, sb.Namespace.Path, name, 80)
	return member{sb.Namespace.Path, ep.IPv4.Addr().String() + ":80", ep.ID}
}

func (h *host) awaitMark(want string, members ...member) {
	h.t.Helper()
	for _, m := range members {
		await(h.t, fmt.Sprintf("the mark %q", want), func() bool { return h.View().Endpoint(m.endpoint).Labels[cnm.LabelRuntimeLabels] == want })
	}
}

func (h *host) wantReach(from, to member, want bool) {
	h.t.Helper()
	limit := kerneltest.Limit
	if !want {
		limit = 200 * time.Millisecond
	}
	if got, err := kerneltest.Ask(from.namespace, "tcp", to.address, limit); (err == nil) != want {
		h.t.Errorf("%s to %s: %q, %v", from.address, to.address, got, err)
	}
}

// serve plays a podman whose containers have their name as the label "role". Those named port-N are backends of the
// service "shop", checked at port N. Inspections wait until started is closed.
func (h *host) serve(started <-chan struct{}) {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /events", func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	mux.HandleFunc("GET /containers/{id}/json", func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-started:
		case <-r.Context().Done():
		}
		name := strings.TrimPrefix(r.PathValue("id"), "id-")
		more := ""
		if port, is := strings.CutPrefix(name, "port-"); is {
			more = fmt.Sprintf(`, "dnet.service": "shop", "dnet.service.check": "tcp:%s"`, port)
		}
		_, _ = fmt.Fprintf(w, `{"Id": %q, "Name": "/%s", "Config": {"Labels": {"role": %[2]q%s}}}`, r.PathValue("id"), name, more)
	})
	listener, err := net.Listen("unix", h.socket)
	ok(h.t, err)
	server := &http.Server{Handler: mux, ReadHeaderTimeout: kerneltest.Limit}
	go func() { _ = server.Serve(listener) }()
	h.t.Cleanup(func() { _ = server.Close() })
}

func TestClosedWhileLabelsArePending(t *testing.T) {
	h, started := newHost(t), make(chan struct{})
	h.serve(started)
	db, web, other := h.start("db"), h.start("web"), h.start("other")
	h.wantReach(other, db, false)
	h.wantReach(web, other, false)
	close(started)
	h.awaitMark("", db, web, other)
	h.wantReach(web, db, true)
	h.wantReach(web, other, true)
	h.wantReach(other, db, false)
}

func TestSocketAppearsLater(t *testing.T) {
	h, started := newHost(t), make(chan struct{})
	db, other := h.start("db"), h.start("other")
	h.awaitMark(cnm.LabelsUnavailable, db, other)
	h.wantReach(other, db, true)
	n, ep := h.View().Network(h.network.ID), h.View().Endpoint(db.endpoint)
	warnings := n.PolicyWarnings(&n.Policies[0], []map[string]string{cnm.LabelsOf(ep, h.View().Sandbox(ep.SandboxID))})
	if !strings.Contains(strings.Join(warnings, "\n"), "does not report the labels of 1 ") {
		t.Errorf("the warnings are %q", warnings)
	}
	close(started)
	h.serve(started)
	h.awaitMark("", db, other)
	h.wantReach(other, db, false)
}

func TestCheckLabel(t *testing.T) {
	h, started := newHost(t), make(chan struct{})
	close(started)
	h.serve(started)
	client := h.start("client")
	h.awaitMark("", client)
	shop := func(members int) (s engine.ServiceStatus) {
		await(t, fmt.Sprint(members, " backends"), func() bool {
			all := h.Services(t.Context(), h.network.ID)
			if len(all) == 1 {
				s = all[0]
			}
			return len(s.Members) == members
		})
		return s
	}
	h.start("port-81") // nothing listens there
	await(t, "the check to fail", func() bool { return strings.Contains(shop(1).Members[0].Reason, "refused") })
	vip := member{address: shop(1).Addresses[0].String() + ":80"}

	h.start("port-80")
	await(t, "both to pass the new check", func() bool { return shop(2).Ready() == 2 })
	await(t, "an answer", func() bool {
		_, err := kerneltest.Ask(client.namespace, "tcp", vip.address, time.Second)
		return err == nil
	})

	bad := h.start("port-x")
	h.awaitMark("", bad)
	ep := h.View().Endpoint(bad.endpoint)
	if problem := h.View().Sandbox(ep.SandboxID).Runtime.Problem; ep.Service != "" || !strings.Contains(problem, labelCheck) {
		t.Errorf("a bad check gives the service %q and the problem %q", ep.Service, problem)
	}
}
