package engine_test

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

func openEngine(t *testing.T) *engine.Engine {
	t.Helper()
	return fixture.Must[*engine.Engine](t)(openWith(t, engine.Config{}))
}

func TestEnsureNetwork(t *testing.T) {
	e, ctx := openEngine(t), t.Context()
	ensure := func(options ...engine.NetworkOption) (*engine.Network, error) {
		return e.EnsureNetwork(ctx, "web", options...)
	}
	made := fixture.Must[*engine.Network](t)(ensure(engine.WithSubnet("10.88.0.0/24"), engine.WithLabel("who", "me")))
	for name, options := range map[string][]engine.NetworkOption{
		"nothing asked": nil,
		"the same":      {engine.WithSubnet("10.88.0.0/24"), engine.WithDriver("bridge")},
		"other labels":  {engine.WithLabel("who", "you")},
	} {
		if again, err := ensure(options...); err != nil || again.ID != made.ID {
			t.Errorf("%s: got %v, %v", name, again, err)
		}
	}
	for says, options := range map[string][]engine.NetworkOption{
		"with subnet 10.88.0.0/24 instead of 10.89.0.0/24": {engine.WithSubnet("10.89.0.0/24")},
		"enable_ipv6 false instead of true":                {engine.WithIPv6()},
		"internal false instead of true":                   {engine.WithInternal()},
		"driver bridge instead of macvlan":                 {engine.WithDriver("macvlan")},
		"instead of mtu=1400":                              {engine.WithOption("mtu", "1400")},
	} {
		if _, err := ensure(options...); !errors.Is(err, engine.Exists) || !strings.Contains(err.Error(), says) {
			t.Errorf("got %v, want that it exists, %s", err, says)
		}
	}
	for _, option := range []engine.NetworkOption{
		engine.WithSubnet(""), engine.WithSubnet("web"), engine.WithSubnet("10.88.0.1/24"), engine.WithPool(engine.PoolConfig{}),
	} {
		if _, err := e.EnsureNetwork(ctx, "other", option); !errors.Is(err, engine.Invalid) {
			t.Errorf("got %v, want that it is invalid", err)
		}
	}
	if _, err := e.Network("other"); !errors.Is(err, engine.NotFound) {
		t.Errorf("got %v, want that nothing was made", err)
	}
}

// TestEnsureNetworkAtOnce: all who want a network at the same time get the same one.
func TestEnsureNetworkAtOnce(t *testing.T) {
	e := openEngine(t)
	ids := make(chan string)
	for range 8 {
		go func() {
			n, err := e.EnsureNetwork(t.Context(), "web")
			if err != nil {
				ids <- err.Error()
				return
			}
			ids <- n.ID
		}()
	}
	first := <-ids
	for range 7 {
		if next := <-ids; next != first {
			t.Errorf("got %s and %s", first, next)
		}
	}
}

func TestContainerInSeveralNetworks(t *testing.T) {
	e, ctx := openEngine(t), t.Context()
	front := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "front", engine.WithSubnet("10.88.0.0/24"), engine.WithSubnet("fd00:88::/64")))
	back := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "back", engine.WithSubnet("10.89.0.0/24"), engine.WithInternal()))
	c := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "www",
		engine.WithNetwork(front, engine.WithAddress("10.88.0.9"), engine.WithAddress("fd00:88::9")), engine.WithNetwork(back, engine.WithAlias("db")),
		engine.Publish("80", "53:53/udp"), engine.WithHostname("inside")))
	if got := c.Addresses(); len(got) != 3 || got[1].String() != "10.88.0.9" || got[2].String() != "fd00:88::9" {
		t.Errorf("addresses %v", got)
	}
	if ports := c.Ports(); len(ports) != 4 || ports[0].HostPort == 0 || ports[2].Protocol != engine.UDP || ports[2].HostPort != 53 {
		t.Errorf("ports %+v", ports)
	}
	if found := fixture.Must[*engine.Container](t)(e.Container("www")); found.Namespace() != c.Namespace() || found.ID() != "www" {
		t.Errorf("found %s at %s", found.ID(), found.Namespace())
	}
	fixture.OK(t, c.Disconnect(ctx, back))
	if err := c.Disconnect(ctx, back); !errors.Is(err, engine.NotFound) {
		t.Errorf("got %v", err)
	}
	fixture.OK(t, c.Connect(ctx, back, engine.WithAddress("10.89.0.9")))
	if got := c.Addresses(); len(got) != 3 || got[0].String() != "10.89.0.9" {
		t.Errorf("addresses %v", got)
	}
	if _, err := e.AddContainer(ctx, "www"); !errors.Is(err, engine.Exists) {
		t.Errorf("got %v, want that it is there", err)
	}
	// An interface does not take the place of another one.
	third := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "third"))
	same := func(draft *engine.Endpoint) error {
		return draft.SetOption("com.docker.network.endpoint.ifname", c.Endpoints()[0].Interface)
	}
	if err := c.Connect(ctx, third, same); !errors.Is(err, engine.Exists) {
		t.Errorf("two interfaces have one name: %v", err)
	}
	// What fails leaves nothing.
	if _, err := e.AddContainer(ctx, "other", engine.WithNetwork(front), engine.WithNetwork(back, engine.WithAddress("10.89.0.9"))); err == nil {
		t.Error("two containers have one address")
	}
	if _, err := e.Container("other"); !errors.Is(err, engine.NotFound) {
		t.Errorf("got %v", err)
	}
	again := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "www", engine.Replace(), engine.WithNetwork(front, engine.WithAddress("10.88.0.9")), engine.Publish("53:53/udp")))
	if len(c.Addresses()) != 0 || len(again.Addresses()) != 2 {
		t.Errorf("the replaced one has %v, the new one %v", c.Addresses(), again.Addresses())
	}
	c = again
	fixture.OK(t, c.Delete(ctx))
	if len(c.Addresses()) != 0 {
		t.Errorf("has %v after the end", c.Addresses())
	}
	if err := c.Command(ctx, "true").Run(); !errors.Is(err, engine.NotFound) {
		t.Errorf("runs after the end: %v", err)
	}
}

// TestCommand: a program sees the container's network, hosts, resolv.conf and host name, and is used as one of os/exec.
func TestCommand(t *testing.T) {
	e, ctx := openEngine(t), t.Context()
	network := fixture.Must[*engine.Network](t)(e.EnsureNetwork(ctx, "web", engine.WithSubnet("10.88.0.0/24")))
	c := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "www", engine.WithNetwork(network), engine.WithHostname("inside"), engine.WithHost("far", "192.0.2.7")))
	before := fixture.Must[[]byte](t)(os.ReadFile("/etc/resolv.conf"))
	out := fixture.Must[[]byte](t)(c.Command(ctx, "sh", "-c", "uname -n; getent hosts far; ip -o -4 address show eth0; cat /etc/resolv.conf").Output())
	for _, want := range []string{"inside\n", "192.0.2.7", "10.88.0.2/24", "nameserver 127.0.0.11"} {
		if !strings.Contains(string(out), want) {
			t.Errorf("no %q in:\n%s", want, out)
		}
	}
	if !bytes.Equal(before, fixture.Must[[]byte](t)(os.ReadFile("/etc/resolv.conf"))) {
		t.Error("the host's file has been changed")
	}
	cat := c.Command(ctx, "cat")
	cat.Dir, cat.Env = "/", []string{"A=b"}
	in, echo := fixture.Must[io.WriteCloser](t)(cat.StdinPipe()), new(strings.Builder)
	cat.Stdout = echo
	fixture.OK(t, cat.Start())
	_, err := io.WriteString(in, "to and fro")
	fixture.OK(t, errors.Join(err, in.Close(), cat.Wait()))
	if echo.String() != "to and fro" {
		t.Errorf("got %q", echo)
	}
	var exit *exec.ExitError
	if _, err := c.Command(ctx, "sh", "-c", "echo why >&2; exit 3").Output(); !errors.As(err, &exit) || exit.ExitCode() != 3 || string(exit.Stderr) != "why\n" {
		t.Errorf("got %v", err)
	}
	if out, err := c.Command(ctx, "sh", "-c", "echo one; echo two >&2").CombinedOutput(); err != nil || string(out) != "one\ntwo\n" {
		t.Errorf("got %q, %v", out, err)
	}
	if err := c.Command(ctx, "/nowhere/program").Run(); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v", err)
	}
	awaited := fixture.Must[*engine.Container](t)(e.AddContainer(ctx, "awaited", engine.AwaitNamespace(), engine.WithNetwork(network)))
	if err := awaited.Command(ctx, "true").Run(); !errors.Is(err, engine.Forbidden) {
		t.Errorf("got %v, want that there is no namespace yet", err)
	}
	fixture.OK(t, awaited.SetNamespace(ctx, kerneltest.NewNamespace(t)))
	if out, err := awaited.Command(ctx, "ip", "-o", "address", "show", "eth0").Output(); err != nil || !strings.Contains(string(out), "10.88.0.3/24") {
		t.Errorf("got %s, %v", out, err)
	}
	if all := e.Containers(); len(all) != 2 {
		t.Errorf("there are %d containers", len(all))
	}
}

// TestCommandOutlivesItsThread: a program that is to die with its parent lives as long as the process, not the thread
// that started it.
func TestCommandOutlivesItsThread(t *testing.T) {
	c := fixture.Must[*engine.Container](t)(openEngine(t).AddContainer(t.Context(), "www"))
	sleep := c.Command(t.Context(), "sleep", "0.3")
	sleep.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	start := time.Now()
	fixture.OK(t, sleep.Run())
	if took := time.Since(start); took < 300*time.Millisecond {
		t.Errorf("ended after %s", took)
	}
}
