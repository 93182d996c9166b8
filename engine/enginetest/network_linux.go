package enginetest

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/engine"
)

// Main runs a package's tests, and exits. Call it from TestMain. For an ordinary user it first calls [engine.Rootless], so
// the tests run as root of a user namespace. If that fails, only the tests that call [NewNetwork] fail.
func Main(m *testing.M) {
	if err := engine.Rootless(); err != nil {
		fmt.Fprintln(os.Stderr, "enginetest:", err)
	}
	os.Exit(m.Run())
}

// Network is a network with no route to the machine or to any other network. Its hosts find each other by name.
type Network struct {
	t       testing.TB
	dir     string
	engine  *engine.Engine
	network *engine.Network
	hosts   []*Host
}

// NewNetwork creates a network, which is deleted with its hosts when the test ends. Parallel tests may each have their own.
// By default it has only IPv4; [engine.WithIPv6] and [engine.WithSubnet] change that.
func NewNetwork(t testing.TB, options ...engine.NetworkOption) *Network {
	t.Helper()
	n := &Network{t: t}
	hub := n.newNamespace()

	// The path of t.TempDir, which includes the test's name, can be too long for the engine's Unix socket.
	dir, err := os.MkdirTemp("", "enginetest")
	n.check(err)
	n.dir = dir
	t.Cleanup(func() { n.check(os.RemoveAll(dir)) })

	n.engine, err = engine.Open(t.Context(), engine.Config{
		DataDir: dir, ExecRoot: dir, HostNamespace: hub.path(),
		Log:             slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError})),
		AnnounceCount:   -1,   // no address is ever reused
		DisableFastPath: true, // only root has it, and packets should take the same path for every user
	})
	n.check(err)
	t.Cleanup(n.engine.Close)

	n.network, err = n.engine.EnsureNetwork(t.Context(), "test", options...)
	n.check(err)
	return n
}

func (n *Network) check(err error) {
	if err != nil {
		n.t.Helper()
		n.t.Fatalf("enginetest: %v", err)
	}
}

// Host is a container on a [Network]. Use DialContext, Listen and ListenPacket to run the test's own code on it.
type Host struct {
	*engine.Container
	network   *Network
	namespace *namespace
	mac       engine.MAC
}

// AddHost adds a host with the given host name and DNS name. The options can set its address or further names, or limit its
// bandwidth. Earlier partitions do not apply to the new host.
func (n *Network) AddHost(name string, options ...engine.EndpointOption) *Host {
	n.t.Helper()
	namespace := n.newNamespace()

	// The engine writes these files for a caller's namespace only if it is told where.
	withFiles := func(draft *engine.ContainerDraft) error {
		prefix := filepath.Join(n.dir, strconv.Itoa(len(n.hosts)))
		draft.Sandbox.HostsPath, draft.Sandbox.ResolvConfPath = prefix+".hosts", prefix+".resolv.conf"
		return nil
	}
	container, err := n.engine.AddContainer(n.t.Context(), name, withFiles,
		engine.WithNamespace(namespace.path()), engine.WithHostname(name), engine.WithNetwork(n.network, options...))
	n.check(err)

	host := &Host{Container: container, network: n, namespace: namespace, mac: container.Endpoints()[0].MAC}
	n.hosts = append(n.hosts, host)
	return host
}

// Command returns a command that runs on the host, as [engine.Container.Command] does. The process and all its descendants
// are killed when ctx is done, or when the test binary exits. To that end it is process 1 of a PID namespace, and so
// ignores the signals for which it has no handler, except SIGKILL and SIGSTOP.
func (h *Host) Command(ctx context.Context, name string, args ...string) *engine.Cmd {
	command := h.Container.Command(ctx, name, args...)
	command.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL}
	return command
}

// Start runs a [Host.Command] in the background until the test ends, and logs its output if the test has failed. Use the
// returned process to kill or pause it earlier.
func (h *Host) Start(name string, args ...string) *os.Process {
	t := h.network.t
	t.Helper()

	var output bytes.Buffer
	command := h.Command(t.Context(), name, args...)
	command.Stdout, command.Stderr = &output, &output
	h.network.check(command.Start())

	t.Cleanup(func() {
		if err := command.Wait(); t.Failed() {
			t.Logf("%s on %s (%v):\n%s", name, h.ID(), err, &output)
		}
	})
	return command.Process
}
