package runtimes

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"os/exec"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/netstate"
)

// startProcess starts a container's main process in a namespace. kill returns once it has exited.
func startProcess(t *testing.T, namespace string) (pid int, kill func()) {
	cmd := exec.Command("sleep", "600")
	ok(t, kerneltest.Do(namespace, cmd.Start))

	kill = func() {
		_ = cmd.Process.Kill() // it may have been killed before
		_ = cmd.Wait()
	}
	t.Cleanup(kill)
	return cmd.Process.Pid, kill
}

func (h *host) awaitProcess(pid int) {
	h.t.Helper()
	await(h.t, fmt.Sprint("the process ", pid), func() bool { return h.View().Sandboxes()[0].Runtime.Process.PID == pid })
}

// awaitName waits until the first container has its name "www", or has lost it.
func (h *host) awaitName(want bool) {
	h.t.Helper()
	await(h.t, fmt.Sprint("the name to resolve: ", want), func() bool {
		addresses, _ := h.Naming.Sees(h.View().Sandboxes()[0].ID).Lookup("www")
		return (len(addresses) > 0) == want
	})
}

// connect attaches the container "www" as the CNI and netavark plugins do, with the host port 8080.
func (h *host) connect(namespace string, labels map[string]string) {
	labels[cnm.LabelCNIContainer] = "id-www"
	draft := engine.Endpoint{
		NetworkID: h.network.ID, Labels: labels, MyAliases: []string{"www"},
		PortBindings: []cnm.PortBinding{{Protocol: uint8(netstate.TCP), Port: 80, HostPort: 8080}},
	}

	_, _, err := h.Attach(h.t.Context(), engine.Sandbox{ContainerID: "id-www", Namespace: engine.Namespace{Kind: cnm.Given, Path: namespace}}, draft)
	ok(h.t, err)
}

// isPortFree reports whether another program can listen on the host port 8080.
func (h *host) isPortFree() bool {
	stop, err := kerneltest.StartServer(h.HostNamespace(), "other", "0.0.0.0:8080")
	if err == nil {
		stop()
	}
	return err == nil
}

func TestExitCountsWhateverDockerSays(t *testing.T) {
	faults := map[string]func(h *dockerHost, kill func()){
		"Docker hangs": func(h *dockerHost, kill func()) {
			h.api.replies.Store("/containers/www/json", "silent")
			kill()
		},
		"the daemon is down": func(h *dockerHost, kill func()) {
			h.stop()
			kill()
			h.restart(h.socket + "-absent")
		},
		"Docker reports it as running": func(h *dockerHost, kill func()) {
			kill()
			h.awaitName(false)

			h.stop()
			f := newFollower(Options{Engine: h.Engine, Plugin: "dnet", Containers: NewContainers(h.socket), Log: slog.New(slog.DiscardHandler)})
			ok(h.t, f.describe(h.t.Context(), &f.docker, h.View().Sandboxes()[0], nil))
		},
	}

	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newDockerHost(t)
			_, namespace, _ := h.run("www")
			pid, kill := startProcess(t, namespace)
			h.pid = pid
			h.report("www", true)
			h.api.events <- "health_status www"
			h.awaitProcess(pid)
			h.awaitReady(1)
			h.awaitName(true)

			fault(h, kill)
			h.awaitReady(0)
			h.awaitName(false)
		})
	}
}

// A runtime in another PID namespace reports PIDs of unrelated processes.
func TestProcessOutsideTheNamespaceIsIgnored(t *testing.T) {
	h := newDockerHost(t)
	h.pid = os.Getpid()
	h.run("www")
	h.awaitReady(1)

	if got := h.View().Sandboxes()[0].Runtime.Process; got.PID != 0 {
		t.Errorf("the container's process is %+v", got)
	}
}

// While the daemon is down, a container can end, and its PID can go to another process.
func TestReusedPIDIsNotTheContainer(t *testing.T) {
	namespace := kerneltest.NewNamespace(t)
	h := newHost(t)
	f := newFollower(Options{Engine: h.Engine, Log: slog.New(slog.DiscardHandler)})

	pid, _ := startProcess(t, namespace)
	running := identifyProcess(&cnm.Sandbox{Namespace: cnm.Namespace{Kind: cnm.Given, Path: namespace}}, pid)
	if running.Start == 0 {
		t.Fatalf("the process is %+v", running)
	}

	// The context is done, so awaitProcess fails if it waits for the process.
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	if err := f.awaitProcess(ctx, "www", running); err == nil {
		t.Error("the container's running process counts as exited")
	}
	if err := f.awaitProcess(ctx, "www", cnm.Process{PID: pid, Start: running.Start - 1}); err != nil {
		t.Errorf("a later process with the same PID counts as the container's: %v", err)
	}
}

// Without a start time, the network namespace tells whether a PID is still the container's.
func TestReusedPIDInAnotherNamespaceIsNotTheContainer(t *testing.T) {
	h := newHost(t)
	pid, _ := startProcess(t, kerneltest.NewNamespace(t))

	path := kerneltest.NewNamespace(t)
	h.connect(path, map[string]string{})
	h.stop()
	f := newFollower(Options{Engine: h.Engine, Log: slog.New(slog.DiscardHandler)})
	id := h.View().Sandboxes()[0].ID

	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	if err := f.awaitProcess(ctx, id, cnm.Process{PID: pid}); err == nil {
		t.Error("the process counts as exited while the container has its namespace")
	}
	ok(t, netns.Delete(path))
	if err := f.awaitProcess(ctx, id, cnm.Process{PID: pid}); err != nil {
		t.Errorf("the process counts as the container's, whose namespace is gone: %v", err)
	}
}

// podman 4 restarts a container in its old namespace, and does not call the plugin.
func TestRestartInTheSameNamespace(t *testing.T) {
	for _, hasAPI := range []bool{true, false} {
		t.Run(fmt.Sprint("API=", hasAPI), func(t *testing.T) {
			t.Parallel()
			namespace := kerneltest.NewNamespace(t)
			h := newHost(t)
			a := h.serveAPI()
			kerneltest.Serve(t, namespace, "www", 80)
			start := func() (pid int, kill func()) {
				pid, kill = startProcess(t, namespace)
				a.container("www", "", fmt.Sprint(`"Pid": `, pid), `"dnet.service": "shop"`)
				return pid, kill
			}

			pid, kill := start()
			h.connect(namespace, map[string]string{cnm.LabelPodmanName: "www"})
			h.awaitProcess(pid)
			if !hasAPI {
				h.follow(Options{Podman: h.socket + "-absent"})
			}

			kill()
			h.awaitName(false)
			await(t, "the port to be free", h.isPortFree)

			start()
			if hasAPI {
				a.events <- "start id-www"
			}
			h.awaitName(true)
			h.awaitReady(1)

			published := netip.AddrPortFrom(h.View().Members(h.View().Sandboxes()[0].ID)[0].Gateway4, 8080)
			if got, err := kerneltest.Ask(h.HostNamespace(), "tcp", published.String(), kerneltest.Limit); err != nil {
				t.Errorf("the published port gives %q, %v", got, err)
			}
		})
	}
}

func TestContainerWithoutNamespaceIsRemoved(t *testing.T) {
	for _, isPinned := range []bool{true, false} {
		t.Run(fmt.Sprint("pinned=", isPinned), func(t *testing.T) {
			namespace := kerneltest.NewNamespace(t)
			h := newHost(t)
			end := func() { ok(t, netns.Delete(namespace)) }
			if !isPinned {
				var pid int
				pid, end = startProcess(t, namespace)
				namespace = fmt.Sprintf(processNamespace, pid)
			}

			h.connect(namespace, map[string]string{})
			for range kerneltest.Poll(teardownTime * 3 / 2) { // let the checks pass that the setup's mounts have caused
				if len(h.View().Sandboxes()) != 1 {
					t.Fatal("a running container was removed")
				}
			}

			end()
			await(t, "the records to go", func() bool { return len(h.View().Sandboxes())+len(h.View().Endpoints()) == 0 })
			await(t, "the port to be free", h.isPortFree)
		})
	}
}
