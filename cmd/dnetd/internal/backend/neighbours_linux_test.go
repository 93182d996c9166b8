package backend

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/diag/doctor"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

const (
	initialNamespace = "/proc/1/ns/net"
	// peers is more than the kernel's default limit.
	peers = 1200
)

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func shell(t *testing.T, namespace, script string) string {
	t.Helper()
	out, err := exec.Command("nsenter", "--net="+namespace, "sh", "-ec", script).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}
	return strings.Join(strings.Fields(string(out)), " ")
}

// openWithContainer returns an engine that has one container.
func openWithContainer(t *testing.T, host string) *engine.Engine {
	t.Helper()
	dir := t.TempDir()
	e, err := engine.Open(t.Context(), engine.Config{HostNamespace: host, DataDir: dir, ExecRoot: filepath.Join(dir, "run"), Firewall: "none"})
	ok(t, err)
	t.Cleanup(func() { e.Close() })
	n, err := e.CreateNetwork(t.Context(), engine.Network{Name: "none", Driver: "null"})
	ok(t, err)
	sb, _, err := e.Attach(t.Context(), engine.Sandbox{ContainerID: "one"}, engine.Endpoint{NetworkID: n.ID})
	ok(t, err)
	t.Cleanup(func() { ok(t, e.DeleteSandbox(context.Background(), sb)) })
	return e
}

// reached sends a datagram to each address of the server until one is lost, and returns how many arrived.
func reached(t *testing.T, client, server string) int {
	t.Helper()
	shell(t, client, "ip neighbour flush all")
	var from, to *net.UDPConn
	ok(t, kerneltest.Do(client, func() (err error) { from, err = net.ListenUDP("udp4", nil); return err }))
	defer from.Close() //nolint:errcheck // datagrams only
	ok(t, kerneltest.Do(server, func() (err error) { to, err = net.ListenUDP("udp4", &net.UDPAddr{Port: 7}); return err }))
	defer to.Close() //nolint:errcheck // read only
	for i := range peers {
		ok(t, to.SetReadDeadline(time.Now().Add(kerneltest.Limit)))
		if _, err := from.WriteToUDP([]byte{0}, &net.UDPAddr{IP: net.IPv4(10, 9, byte(1+i/250), byte(1+i%250)), Port: 7}); err != nil {
			return i
		}
		if _, err := to.Read(make([]byte, 1)); err != nil {
			return i
		}
	}
	return peers
}

func TestGrowNeighborTables(t *testing.T) {
	kerneltest.NeedLong(t)
	kerneltest.NeedGuest(t)
	const limits = "sysctl -n net.ipv4.neigh.default.gc_thresh2 net.ipv4.neigh.default.gc_thresh3 net.ipv6.neigh.default.gc_thresh2 net.ipv6.neigh.default.gc_thresh3"
	const reset = "for family in 4 6; do sysctl -w net.ipv$family.neigh.default.gc_thresh2=512 net.ipv$family.neigh.default.gc_thresh3=1024; done"
	t.Cleanup(func() { shell(t, initialNamespace, reset) })
	client, server := kerneltest.NewNamespace(t), kerneltest.NewNamespace(t)
	// Entries stay reachable, however slow the guest is.
	shell(t, client, fmt.Sprintf(`ip link add eth0 type veth peer name eth0 netns %s; ip address add 10.9.0.1/16 dev eth0
		sysctl -w net.ipv4.neigh.eth0.base_reachable_time_ms=3600000; ip link set eth0 up`, server))
	shell(t, server, "ip link set lo up; ip address add 10.9.0.2/24 dev eth0; ip link set eth0 up; ip route add local 10.9.0.0/17 dev lo; ip route add throw 10.9.0.1 table local")
	e, log := openWithContainer(t, initialNamespace), slog.New(slog.DiscardHandler)
	doctor := func(want string) {
		t.Helper()
		findings, err := doctor.Doctor(t.Context(), diag.Options{Engine: e})
		ok(t, err)
		if got := findings[slices.IndexFunc(findings, func(f httpapi.Finding) bool { return f.Check == "neighbours" })]; got.Level != want {
			t.Errorf("doctor says %+v, want the level %s", got, want)
		}
	}

	GrowNeighborTables(t.Context(), openWithContainer(t, kerneltest.NewNamespace(t)), log)
	if got := shell(t, initialNamespace, limits); got != "512 1024 512 1024" {
		t.Fatalf("after an engine in another namespace, the limits are %s", got)
	}
	if got := reached(t, client, server); got < 900 || got == peers {
		t.Fatalf("with the default limit, %d of %d peers are reached", got, peers)
	}

	shell(t, initialNamespace, "sysctl -w net.ipv6.neigh.default.gc_thresh3=2000")
	doctor(httpapi.LevelError)
	GrowNeighborTables(t.Context(), e, log)
	if got, want := shell(t, initialNamespace, limits), "32768 65536 512 2000"; got != want {
		t.Errorf("the limits are %s, want %s", got, want)
	}
	if got := reached(t, client, server); got != peers {
		t.Errorf("%d of %d peers are reached", got, peers)
	}
	doctor(httpapi.LevelInfo)
}
