package portable

import (
	"bytes"
	"errors"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/nokernel"
	"github.com/docker/libnetwork/internal/legacy/substitute"
	"github.com/docker/libnetwork/internal/plugin/plugintest"
)

// injected returns the host to inject on Linux. Other systems must choose it by themselves.
func injected() kernel.Host {
	if runtime.GOOS == "linux" {
		return nokernel.Host{}
	}
	return nil
}

// machine is a data directory, and a network and IPAM plugin named "wire" that listens on TCP.
type machine struct {
	t      *testing.T
	dir    string
	plugin *plugintest.Plugin
}

func newMachine(t *testing.T) *machine {
	t.Helper()
	m := &machine{t: t, dir: t.TempDir(), plugin: plugintest.New(t, "wire", "NetworkDriver", "IpamDriver")}
	listener := must[net.Listener](t)(net.Listen("tcp", "127.0.0.1:0"))
	m.plugin.Serve(listener)
	ok(t, os.WriteFile(m.spec(), []byte("tcp://"+listener.Addr().String()+"\r\n"), 0o600))
	m.plugin.Answer("NetworkDriver.GetCapabilities", `{"Scope":"local"}`)
	m.plugin.Answer("NetworkDriver.Join", `{"DisableGatewayService":true}`)
	for _, method := range []string{"CreateNetwork", "DeleteNetwork", "CreateEndpoint", "DeleteEndpoint", "Leave"} {
		m.plugin.Answer("NetworkDriver."+method, `{}`)
	}
	return m
}

func (m *machine) spec() string { return filepath.Join(m.plugin.Folder, "wire.spec") }

// config returns an engine's settings. The test fails if the engine logs a warning or an error.
func (m *machine) config() engine.Config {
	log := new(warnings)
	m.t.Cleanup(func() {
		if text := log.String(); text != "" {
			m.t.Errorf("the engine logged:\n%s", text)
		}
	})
	return engine.Config{
		DataDir: filepath.Join(m.dir, "data"), ExecRoot: filepath.Join(m.dir, "run"), Machine: injected(),
		Plugins: engine.PluginOptions{SocketFolders: []string{m.plugin.Folder}, SpecFolders: []string{m.plugin.Folder}},
		Log:     slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn})),
	}
}

func (m *machine) engine() *engine.Engine {
	m.t.Helper()
	e := must[*engine.Engine](m.t)(engine.Open(m.t.Context(), m.config()))
	m.t.Cleanup(e.Close)
	return e
}

func (m *machine) options(more ...config.Option) []config.Option {
	c := m.config()
	return append([]config.Option{
		config.OptionDataDir(c.DataDir), config.OptionExecRoot(c.ExecRoot),
		config.OptionPlugins(config.PluginsCfg{SocketFolders: c.Plugins.SocketFolders, SpecFolders: c.Plugins.SpecFolders}),
		func(c *config.Config) { c.Daemon.DriverCfg[substitute.Key] = substitute.Machine{Host: injected()} },
	}, more...)
}

func (m *machine) controller(more ...config.Option) libnetwork.NetworkController {
	m.t.Helper()
	c := must[libnetwork.NetworkController](m.t)(libnetwork.New(m.options(more...)...))
	m.t.Cleanup(c.Stop)
	return c
}

// wantCalls checks the network driver's calls since the last check, but for those that change nothing.
func (m *machine) wantCalls(want ...string) {
	m.t.Helper()
	var got []string
	for _, method := range m.plugin.Methods() {
		if name, is := strings.CutPrefix(method, "NetworkDriver."); is && name != "GetCapabilities" {
			got = append(got, name)
		}
	}
	if !slices.Equal(got, want) {
		m.t.Errorf("the plugin got %q, want %q", got, want)
	}
}

type warnings struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (w *warnings) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.Write(line)
}

func (w *warnings) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.String()
}

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func must[T any](t *testing.T) func(T, error) T {
	return func(value T, err error) T {
		t.Helper()
		ok(t, err)
		return value
	}
}

func errorOf[T any](_ T, err error) error { return err }

func wantUnsupported(t *testing.T, err error, subject string) {
	t.Helper()
	if want := subject + ": supported only on Linux"; !errors.Is(err, engine.Unsupported) || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want Unsupported with %q", err, want)
	}
}
