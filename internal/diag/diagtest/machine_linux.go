package diagtest

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

// Machine is a host of its own with an engine on it.
type Machine struct {
	Namespace string
	DataDir   string
	RunDir    string
	Engine    *engine.Engine
}

// NewMachine opens an engine in the given network namespace.
func NewMachine(t testing.TB, namespace string, config engine.Config) *Machine {
	t.Helper()
	kerneltest.RequireRoot(t)

	// The path of t.TempDir can be too long for a Unix socket.
	runDir := fixture.Must[string](t)(os.MkdirTemp("/run", "diag"))
	m := &Machine{Namespace: namespace, DataDir: filepath.Join(t.TempDir(), "data"), RunDir: runDir}
	m.Open(t, config)
	return m
}

// Open opens an engine in the machine's namespace and directories, until the test ends. A test that has closed the
// engine can call it again.
func (m *Machine) Open(t testing.TB, config engine.Config) {
	t.Helper()
	config.HostNamespace = m.Namespace
	config.DataDir = m.DataDir
	config.ExecRoot = m.RunDir
	m.Engine = fixture.Must[*engine.Engine](t)(engine.Open(t.Context(), config))
	t.Cleanup(m.Engine.Close)
}

// Options returns the options for diagnosing the machine.
func (m *Machine) Options() diag.Options {
	return diag.Options{
		Engine: m.Engine, Version: "test", ResolvConf: filepath.Join(m.RunDir, "resolv.conf"),
		Settings: struct{ DataDir, HostNamespace string }{m.DataDir, m.Namespace},
	}
}

// CreateNetwork creates a network with IPv4 enabled. The driver defaults to bridge.
func (m *Machine) CreateNetwork(t testing.TB, draft engine.Network) *engine.Network {
	t.Helper()
	draft.Driver = cmp.Or(draft.Driver, "bridge")
	draft.EnableIPv4 = true
	return fixture.Must[*engine.Network](t)(m.Engine.CreateNetwork(t.Context(), draft))
}

// Attach makes a container in the network, with ports published.
func (m *Machine) Attach(t testing.TB, n *engine.Network, name string, ports ...engine.PortBinding) (*engine.Sandbox, *engine.Endpoint) {
	t.Helper()
	return m.Join(t, engine.Sandbox{ContainerID: name, PortBindings: ports}, engine.Endpoint{Name: name, NetworkID: n.ID})
}

// Join creates a sandbox and an endpoint, and joins them.
func (m *Machine) Join(t testing.TB, sandbox engine.Sandbox, endpoint engine.Endpoint) (*engine.Sandbox, *engine.Endpoint) {
	t.Helper()
	sb := fixture.Must[*engine.Sandbox](t)(m.Engine.CreateSandbox(t.Context(), sandbox))
	ep := fixture.Must[*engine.Endpoint](t)(m.Engine.CreateEndpoint(t.Context(), endpoint))
	fixture.OK(t, m.Engine.Join(t.Context(), engine.Attachment{Endpoint: ep, Sandbox: sb}))
	return sb, m.Engine.View().Endpoint(ep.ID)
}

// Binding returns a published port. hostIP may be empty.
func Binding(protocol netstate.Protocol, hostIP string, port, hostPort uint16) engine.PortBinding {
	b := engine.PortBinding{Protocol: uint8(protocol), Port: port, HostPort: hostPort}
	if hostIP != "" {
		b.HostIP = netip.MustParseAddr(hostIP)
	}
	return b
}

// Prefixes are the endpoint's addresses, IPv4 first.
func Prefixes(ep *engine.Endpoint) []netip.Prefix {
	return slices.DeleteFunc([]netip.Prefix{ep.IPv4, ep.IPv6}, func(p netip.Prefix) bool { return !p.IsValid() })
}

// Shell runs a shell script in a namespace.
func Shell(t testing.TB, namespace, script string) {
	t.Helper()
	fixture.OK(t, kerneltest.Do(namespace, func() error {
		command := exec.Command("sh", "-ec", script)
		out, err := command.CombinedOutput()
		if err != nil {
			return fmt.Errorf("%w: %s", err, bytes.TrimSpace(out))
		}
		return nil
	}))
}
