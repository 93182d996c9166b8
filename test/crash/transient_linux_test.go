package crash_test

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/datastore/storetest"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/types"
)

// TestGivenNamespace: a namespace of another program's is used where it is, and stays.
func TestGivenNamespace(t *testing.T) {
	s := fixture.NewScratch(t)
	container := kerneltest.NewNamespace(t)
	c := s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("theirs", libnetwork.OptionNamespace(container)))
	if sb.Key() != container {
		t.Errorf("the key is %q, want %q", sb.Key(), container)
	}
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("theirs"))
	fixture.OK(t, ep.Join(sb))
	fixture.OK(t, kerneltest.Ping(container, addr(t, n)))
	if files, err := os.ReadDir(s.Run + "/sandboxes"); err == nil && len(files) > 0 {
		t.Errorf("the container's files are another program's, and there are %v", files)
	}
	fixture.WantNoDifference(t, c)
	c.Stop()

	c = s.Open(t)
	fixture.OK(t, kerneltest.Ping(container, addr(t, fixture.Must[libnetwork.Network](t)(c.NetworkByName("web")))))
	fixture.OK(t, c.SandboxDestroy("theirs"))
	if links := fixture.Run(t, container, "ip", "-o", "link"); strings.Contains(links, "eth0") {
		t.Errorf("left in the namespace:\n%s", links)
	}
	if alive, err := netns.Alive(container); err != nil || !alive {
		t.Errorf("the namespace has gone: %v", err)
	}

	// Once it has gone by itself, so has the sandbox.
	short := kerneltest.NewNamespace(t)
	fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("short", libnetwork.OptionNamespace(short)))
	fixture.OK(t, netns.Delete(short))
	fixture.OK(t, fixture.Repair(context.Background(), c))
	if len(c.Sandboxes()) != 0 {
		t.Error("the sandbox outlives its namespace")
	}
	for _, options := range [][]libnetwork.SandboxOption{
		{libnetwork.OptionNamespace("relative")}, {libnetwork.OptionNamespace("/nowhere")}, {libnetwork.OptionNamespace("/dev/null")},
		{libnetwork.OptionNamespace(s.Host)},
		{libnetwork.OptionNamespace(container), libnetwork.OptionUseExternalKey()},
		{libnetwork.OptionNamespace(container), libnetwork.OptionUseDefaultSandbox()},
		{libnetwork.OptionNamespace(container), libnetwork.OptionHandover()},
	} {
		if _, err := c.NewSandbox("bad", options...); !errors.Is(err, cnm.Invalid) {
			t.Errorf("got %v, want a request that is invalid", err)
		}
	}
	fixture.OK(t, fixture.Must[libnetwork.Network](t)(c.NetworkByName("web")).Delete())
	s.WantEmpty(t)
}

// addr is the gateway's.
func addr(t testing.TB, n libnetwork.Network) (out netip.Addr) {
	t.Helper()
	pools, _ := n.Info().IpamInfo()
	out, _ = netip.AddrFromSlice(pools[0].Gateway.IP.To4())
	return out
}

// lasting is a store that outlives its controller.
type lasting struct{ cnm.Store }

func (lasting) Close() error { return nil }

// TestRecordWithJoin: an attachment is one commit if its maker wants that, and what did not
// come to a join is not found again.
func TestRecordWithJoin(t *testing.T) {
	kerneltest.RequireRoot(t)
	store := storetest.Counting(lasting{memory.New()})
	folder := config.OptionExecRoot(fixture.RunFolder(t))
	c := fixture.Must[libnetwork.NetworkController](t)(fixture.OpenWith(kerneltest.NewHost(t), store, folder))
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	later, with := libnetwork.CreateOptionRecordWithJoin(), libnetwork.OptionRecordWithJoin()
	namespace := func() libnetwork.SandboxOption {
		return libnetwork.OptionNamespace(kerneltest.NewNamespace(t))
	}
	before := store.Updates()
	wantCommits := func(what string, want int) {
		t.Helper()
		if got := store.Updates() - before; got != want {
			t.Errorf("%s: %d commits so far, want %d", what, got, want)
		}
	}
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("one", namespace(), with))
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("one", later))
	wantCommits("before there is anything in the kernel", 0)
	fixture.OK(t, ep.Join(sb))
	wantCommits("attached", 1)
	fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("again", later)).Join(sb))
	wantCommits("attached again", 2)
	fixture.OK(t, sb.Refresh(libnetwork.OptionHostname("one")))
	wantCommits("refreshed", 3)

	// Deleted before it joins, it does not come back with what joins next.
	gone := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("gone", namespace(), with))
	fixture.OK(t, gone.Delete())
	// A sandbox of its own has a namespace, which must not be there without a record.
	before = store.Updates()
	fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("own", with))
	wantCommits("a namespace was made", 1)

	fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("alone", namespace(), with))
	fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("alone", later))
	if err := c.(libnetwork.Transient).CloseStore(); !errors.Is(err, cnm.Forbidden) {
		t.Errorf("the store of a controller that goes on was closed: %v", err)
	}
	c.Stop()
	c = fixture.Must[libnetwork.NetworkController](t)(fixture.OpenWith(kerneltest.NewHost(t), store, folder))
	defer c.Stop()
	var containers []string
	for _, sb := range c.Sandboxes() {
		containers = append(containers, sb.ContainerID())
	}
	slices.Sort(containers)
	if want := []string{"one", "own"}; !slices.Equal(containers, want) {
		t.Errorf("sandboxes of the next process are those of containers %q, want %q", containers, want)
	}
	n = fixture.Must[libnetwork.Network](t)(c.NetworkByName("web"))
	for _, name := range []string{"one", "again"} {
		if ep := fixture.Must[libnetwork.Endpoint](t)(n.EndpointByName(name)); ep.Info().Sandbox() == nil {
			t.Errorf("endpoint %q of the next process is in no sandbox", name)
		}
	}
	if _, err := n.EndpointByName("alone"); err == nil {
		t.Error("an endpoint that joined nothing was recorded")
	}
	for _, sb := range c.Sandboxes() {
		fixture.OK(t, sb.Delete())
	}
}

// TestRecordWithJoinThatFails: what could not join is there still, and can be deleted.
func TestRecordWithJoinThatFails(t *testing.T) {
	kerneltest.RequireRoot(t)
	host := kerneltest.NewHost(t)
	store := storetest.Failing(memory.New())
	c := fixture.Must[libnetwork.NetworkController](t)(fixture.OpenWith(host, store, config.OptionExecRoot(fixture.RunFolder(t))))
	defer c.Stop()
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	container := kerneltest.NewNamespace(t)
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("one", libnetwork.OptionNamespace(container), libnetwork.OptionRecordWithJoin()))
	first := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("first", libnetwork.CreateOptionRecordWithJoin()))
	store.FailAt(1)
	if err := first.Join(sb); err == nil || !strings.Contains(err.Error(), "injected failure") {
		t.Errorf("join without a commit: got %v", err)
	}
	fixture.OK(t, first.Join(sb))
	fixture.OK(t, sb.Delete())
	fixture.OK(t, n.Delete())
	fixture.OK(t, store.View(context.Background(), func(tx cnm.Tx) error {
		entries, err := tx.List("")
		for _, entry := range entries {
			if entry.Key != "controller" {
				t.Errorf("the store has %q still", entry.Key)
			}
		}
		return err
	}))
}

// TestTransient: ports and rules of before count, though nothing is held or read for them.
func TestTransient(t *testing.T) {
	s := fixture.NewScratch(t)
	publish := func(port uint16) libnetwork.EndpointOption {
		return libnetwork.CreateOptionPortMapping([]types.PortBinding{{Proto: types.TCP, Port: 80, HostPort: port}})
	}
	attach := func(c libnetwork.NetworkController, name string, port uint16) error {
		n := fixture.Must[libnetwork.Network](t)(c.NetworkByName("web"))
		sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox(name, libnetwork.OptionNamespace(kerneltest.NewNamespace(t))))
		ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint(name, publish(port)))
		err := ep.Join(sb)
		if err != nil {
			fixture.OK(t, ep.Delete(true))
			fixture.OK(t, sb.Delete())
		}
		return err
	}
	c := s.Open(t, config.OptionTransient())
	fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	fixture.OK(t, attach(c, "one", 8080))
	c.Stop()

	c = s.Open(t, config.OptionTransient())
	// No socket holds the port, so that the test can have it ...
	fixture.OK(t, kerneltest.Do(s.Host, func() error {
		listener, err := net.Listen("tcp", "127.0.0.1:8080")
		if err != nil {
			return err
		}
		return listener.Close()
	}))
	// ... but no other container gets it.
	if err := attach(c, "two", 8080); !errors.Is(err, cnm.Exists) || !strings.Contains(err.Error(), `endpoint "one"`) {
		t.Errorf("the port was published twice: %v", err)
	}
	fixture.Run(t, s.Host, "nft", "flush", "ruleset")
	if err := attach(c, "three", 8081); !errors.Is(err, cnm.NotFound) || !strings.Contains(err.Error(), "repair it") {
		t.Errorf("rules were added to a table that is gone: %v", err)
	}
	fixture.OK(t, fixture.Repair(context.Background(), c))
	fixture.OK(t, attach(c, "three", 8081))
	if rules := fixture.Run(t, s.Host, "nft", "list", "ruleset"); strings.Count(rules, ": publish ") != 2 {
		t.Errorf("published ports are\n%s", rules)
	}
	c.Stop()
	c = s.Open(t, config.OptionTransient())
	fixture.Run(t, s.Host, "nft", "flush", "ruleset")
	for _, name := range []string{"one", "three"} {
		fixture.OK(t, c.SandboxDestroy(name)) // what is gone already is no trouble
	}
	fixture.OK(t, fixture.Must[libnetwork.Network](t)(c.NetworkByName("web")).Delete())
	c.Stop()
	s.WantEmpty(t)
}

// TestRepairOneSandbox: one sandbox is compared and repaired, with its network.
func TestRepairOneSandbox(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", "", libnetwork.NetworkOptionDriverOpts(map[string]string{"com.docker.network.bridge.name": "br-web", "com.docker.network.driver.mtu": "1450"})))
	var sandboxes []libnetwork.Sandbox
	for _, name := range []string{"one", "two"} {
		sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox(name))
		fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint(name)).Join(sb))
		fixture.Run(t, sb.Key(), "ip", "address", "flush", "dev", "eth0")
		sandboxes = append(sandboxes, sb)
	}
	repair := func(options libnetwork.RepairOptions) string {
		t.Helper()
		found, err := c.(libnetwork.Inspector).RepairWith(context.Background(), options)
		fixture.OK(t, err)
		var subjects []string
		for _, difference := range found {
			subjects = append(subjects, difference.Subject)
		}
		return strings.Join(subjects, ", ")
	}
	fixture.Run(t, s.Host, "sysctl", "net.ipv4.conf.br-web.accept_local=0") // the kernel sends no event for it
	one := libnetwork.RepairOptions{Sandbox: sandboxes[0].ID(), DryRun: true}
	const want = `network "web", sandbox of container "one"`
	if got := repair(one); got != want {
		t.Errorf("differs: %s, want %s", got, want)
	}
	one.DryRun = false
	if got := repair(one); got != want {
		t.Errorf("repaired: %s, want %s", got, want)
	}
	if got := repair(one); got != "" {
		t.Errorf("after it was repaired differs: %s", got)
	}
	if got := repair(libnetwork.RepairOptions{}); got != `sandbox of container "two"` {
		t.Errorf("of all differs: %s", got)
	}
	for _, sb := range sandboxes {
		fixture.OK(t, sb.Delete())
	}
	fixture.OK(t, n.Delete())
	s.WantEmpty(t)
	if _, err := c.(libnetwork.Inspector).RepairWith(context.Background(), libnetwork.RepairOptions{Sandbox: "none"}); !errors.Is(err, cnm.NotFound) {
		t.Errorf("of none: %v", err)
	}
}

// TestTransientFailures: whichever step of an attachment fails, in the kernel or in the store,
// nothing of it is left once the caller has taken back what it made.
func TestTransientFailures(t *testing.T) {
	kerneltest.RequireRoot(t)
	failures := 0
	for where, failAt := range map[string]func(*kerneltest.FailingHost, *storetest.FailingStore, int){
		"kernel": func(h *kerneltest.FailingHost, _ *storetest.FailingStore, n int) { h.FailAt(n) },
		"store":  func(_ *kerneltest.FailingHost, s *storetest.FailingStore, n int) { s.FailAt(n) },
	} {
		host, store := kerneltest.Failing(kerneltest.NewHost(t)), storetest.Failing(memory.New())
		container := kerneltest.NewNamespace(t)
		c := fixture.Must[libnetwork.NetworkController](t)(fixture.OpenWith(host, store, config.OptionTransient(), config.OptionExecRoot(fixture.RunFolder(t))))
		n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
		state := func() string {
			text := kerneltest.Snapshot(t, host, "", container) + fixture.Reserved(c)
			fixture.OK(t, store.View(context.Background(), func(tx cnm.Tx) error {
				entries, err := tx.List("")
				for _, e := range entries {
					text += e.Key + " = " + string(e.Value) + "\n"
				}
				return err
			}))
			return text
		}
		before := state()
		for step := 1; ; step++ {
			failAt(host, store, step)
			err := attachGiven(c, n, container)
			failAt(host, store, 0)
			if err == nil {
				break
			}
			failures++
			if after := state(); after != before {
				t.Fatalf("%s: step %d failed (%v), and there is left\n%s\nwant\n%s", where, step, err, after, before)
			}
		}
		fixture.OK(t, c.SandboxDestroy("one"))
		fixture.OK(t, n.Delete())
		c.Stop()
	}
	if failures < 4 {
		t.Errorf("only %d steps failed", failures)
	}
}

// attachGiven does what a plugin does, and takes it back if it fails.
func attachGiven(c libnetwork.NetworkController, n libnetwork.Network, container string) error {
	sb, err := c.NewSandbox("one", libnetwork.OptionNamespace(container))
	if err != nil {
		return err
	}
	ep, err := n.CreateEndpoint("one", libnetwork.CreateOptionPortMapping([]types.PortBinding{{Proto: types.TCP, Port: 80, HostPort: 8080}}))
	if err != nil {
		return errors.Join(err, sb.Delete())
	}
	if err := ep.Join(sb); err != nil {
		return errors.Join(err, ep.Delete(true), sb.Delete())
	}
	return nil
}

// TestNamespaceOfAnother: nothing joins, and nothing is repaired, in a namespace that has come to
// be where the sandbox's was; what is left of the sandbox can be deleted.
func TestNamespaceOfAnother(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t, config.OptionTransient())
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	first, other, path := kerneltest.NewNamespace(t), kerneltest.NewNamespace(t), t.TempDir()+"/ns"
	fixture.OK(t, os.Symlink(first, path))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("one", libnetwork.OptionNamespace(path)))
	fixture.OK(t, os.Remove(path))
	fixture.OK(t, os.Symlink(other, path))
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("one"))
	if err := ep.Join(sb); !errors.Is(err, cnm.NotFound) || !strings.Contains(err.Error(), "belongs to another container") {
		t.Errorf("joined: %v", err)
	}
	if _, err := c.(libnetwork.Inspector).RepairWith(context.Background(), libnetwork.RepairOptions{Sandbox: sb.ID()}); !errors.Is(err, cnm.NotFound) {
		t.Errorf("repaired: %v", err)
	}
	if links := fixture.Run(t, other, "ip", "-o", "link"); strings.Contains(links, "eth0") {
		t.Errorf("another's namespace has\n%s", links)
	}
	fixture.OK(t, ep.Delete(false))
	fixture.OK(t, sb.Delete())
	fixture.OK(t, n.Delete())
	c.Stop()
	s.WantEmpty(t)
}
