package dnet

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// TestTrafficGoesOn: containers reach each other a hundred times a second, and a neighbor
// reaches a published port, while the daemon is restarted, and killed.
func TestTrafficGoesOn(t *testing.T) {
	lan := kerneltest.NewLan(t)
	m := newMachine(t, lan.Host)
	m.start()
	m.dnet("network", "create", "web")
	c := m.client()
	defer c.Close()
	var keys []string
	var addresses []netip.Addr
	for i, name := range []string{"c1", "c2"} {
		if _, err := c.CreateSandbox(t.Context(), httpapi.SandboxCreate{ContainerID: name}); err != nil {
			t.Fatal(err)
		}
		connect := httpapi.NetworkConnect{Container: name}
		if i == 0 {
			connect.Ports = []httpapi.PortMapping{{ContainerPort: 80, HostPort: 8080}}
		}
		ep, err := c.Connect(t.Context(), "web", connect)
		if err != nil {
			t.Fatal(err)
		}
		sb, err := c.Sandbox(t.Context(), name)
		if err != nil {
			t.Fatal(err)
		}
		keys, addresses = append(keys, sb.Key), append(addresses, ep.Addresses[0].Addr())
	}
	kerneltest.Serve(t, keys[0], "c1", 80)

	// Detect lost packets by the kernel's counters. A short timeout would also fire when the test is merely starved of CPU.
	lostPackets := func() int {
		return netCounter(t, keys[1], "OutEchos") - netCounter(t, keys[1], "InEchoReps") + netCounter(t, lan.Neighbor, "TCPSynRetrans")
	}
	if err := kerneltest.Ping(keys[1], addresses[0]); err != nil { // the first may be lost while the links come up
		t.Fatal(err)
	}
	before := lostPackets()

	var group sync.WaitGroup
	var pings, asks, lost atomic.Int64
	stop := make(chan struct{})
	repeat := func(count *atomic.Int64, try func() error) {
		group.Go(func() {
			ticker := time.NewTicker(10 * time.Millisecond)
			defer ticker.Stop()
			for {
				select {
				case <-stop:
					return
				case <-ticker.C:
				}
				if err := try(); err != nil {
					lost.Add(1)
					t.Error(err)
				}
				count.Add(1)
			}
		})
	}
	repeat(&pings, func() error { return kerneltest.Ping(keys[1], addresses[0]) })
	repeat(&asks, func() error {
		_, err := kerneltest.Ask(lan.Neighbor, "tcp", kerneltest.HostIPv4+":8080", kerneltest.Limit)
		return err
	})
	awaitProbes := func() {
		const each = 12 // in each of the nine phases
		wantPings, wantAsks := pings.Load()+each, asks.Load()+each
		for range kerneltest.Poll(kerneltest.Limit) {
			if pings.Load() >= wantPings && asks.Load() >= wantAsks {
				return
			}
		}
	}
	awaitProbes()
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL, syscall.SIGTERM, syscall.SIGKILL} {
		m.stop(signal)
		awaitProbes()
		m.start()
		awaitProbes()
	}
	close(stop)
	group.Wait()
	if count := lostPackets() - before; count > 0 {
		t.Errorf("%d pings or SYNs were lost", count)
	}
	t.Logf("%d pings and %d connections, %d lost", pings.Load(), asks.Load(), lost.Load())
	if pings.Load() < 100 || asks.Load() < 50 {
		t.Errorf("too few to say anything")
	}
}

// netCounter returns one of a namespace's IPv4 counters. In the files that it reads, a line of names is followed by a line
// of values.
func netCounter(t *testing.T, namespace, name string) int {
	t.Helper()
	var text []byte
	err := kerneltest.Do(namespace, func() error {
		snmp, snmpErr := os.ReadFile("/proc/thread-self/net/snmp")
		netstat, netstatErr := os.ReadFile("/proc/thread-self/net/netstat")
		text = slices.Concat(snmp, netstat)
		return errors.Join(snmpErr, netstatErr)
	})
	lines := strings.Split(string(text), "\n")
	for i := 0; i+1 < len(lines) && err == nil; i += 2 {
		if column := slices.Index(strings.Fields(lines[i]), name); column >= 0 {
			var value int
			if value, err = strconv.Atoi(strings.Fields(lines[i+1])[column]); err == nil {
				return value
			}
		}
	}
	t.Fatalf("no counter %s: %v", name, err)
	return 0
}

// TestSandboxGoesWithItsProcess: dnet run is killed, with the daemon there and without.
func TestSandboxGoesWithItsProcess(t *testing.T) {
	t.Parallel()
	for _, down := range []bool{false, true} {
		t.Run(fmt.Sprintf("daemon down: %v", down), func(t *testing.T) {
			beside(t, 1)
			m := newMachine(t, kerneltest.NewNamespace(t))
			m.start()
			m.dnet("network", "create", "web")
			cmd := exec.Command(program(t), "run", "--network", "web", "--name", "mortal", "--", "sleep", "60")
			cmd.Env = append(os.Environ(), "DNET_HOST=unix://"+m.socket)
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			m.await("the container", func() error { _, err := m.try("endpoint", "inspect", "mortal"); return err }, m.daemon.log)
			if down {
				m.stop(syscall.SIGTERM)
			}
			if err := cmd.Process.Kill(); err != nil {
				t.Fatal(err)
			}
			_ = cmd.Wait()
			m.start()
			m.await("the container to go", func() error {
				if out := m.dnet("sandbox", "ls", "-q"); out != "" {
					return fmt.Errorf("still there: %s", out)
				}
				return nil
			}, m.daemon.log)
			if out := m.dnet("endpoint", "ls", "-q"); out != "" {
				t.Errorf("endpoints are left: %s", out)
			}
		})
	}
}

// TestRunPassesOn: the command's exit code, its output, and its names.
func TestRunPassesOn(t *testing.T) {
	beside(t, 1)
	lan := kerneltest.NewLan(t)
	m := newMachine(t, lan.Host)
	m.start()
	m.dnet("network", "create", "web")
	out, err := m.try("run", "--network", "web", "--name", "one", "--hostname", "tower", "--", "sh", "-c", "hostname; grep 127.0.0.11 /etc/resolv.conf; exit 7")
	if exit := new(exec.ExitError); err == nil || !strings.Contains(out, "tower") || !strings.Contains(out, "nameserver 127.0.0.11") || !asExit(err, &exit) || exit.ExitCode() != 7 {
		t.Errorf("got %v: %s", err, out)
	}
	if out := m.dnet("sandbox", "ls", "-q"); out != "" {
		t.Errorf("left behind: %s", out)
	}
}

func asExit(err error, to **exec.ExitError) bool {
	exit, ok := err.(*exec.ExitError) //nolint:errorlint // exec returns it as it is
	*to = exit
	return ok
}

// TestCleanEnd: nothing is left of what the daemon made.
func TestCleanEnd(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewNamespace(t))
	m.start()
	m.dnet("network", "create", "web")
	m.dnet("container", "create", "c1")
	m.dnet("network", "connect", "web", "c1")
	m.stop(syscall.SIGTERM)
	if out := run(t, m.host, "ip", "-brief", "link"); !strings.Contains(out, "dnet0") || !strings.Contains(out, "veth") {
		t.Errorf("a usual end took links away:\n%s", out)
	}
	m.arguments = []string{"--shutdown-clean"}
	m.start()
	m.stop(syscall.SIGTERM)
	if out := run(t, m.host, "ip", "-brief", "link"); strings.Count(out, "\n") != 1 {
		t.Errorf("left on the host:\n%s", out)
	}
	if out := run(t, m.host, "nft", "list", "ruleset"); strings.Contains(out, "elements") {
		t.Errorf("left in the packet filter:\n%s", out)
	}
	if left, _ := filepath.Glob(filepath.Join(m.folder, "run", "netns", "*")); len(left) > 0 {
		t.Errorf("left: %q", left)
	}
}

// BenchmarkGoalMemory measures a daemon with a hundred endpoints.
func BenchmarkGoalMemory(b *testing.B) {
	for b.Loop() {
		measureMemory(b)
	}
}

func measureMemory(t *testing.B) {
	m := newMachine(t, kerneltest.NewNamespace(t))
	m.start()
	c := m.client()
	defer c.Close()
	for i := range 100 {
		name := "c" + strconv.Itoa(i)
		if _, err := c.CreateSandbox(t.Context(), httpapi.SandboxCreate{ContainerID: name}); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Connect(t.Context(), "bridge", httpapi.NetworkConnect{Container: name}); err != nil {
			t.Fatal(err)
		}
	}
	resident := func() int {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", m.daemon.Process.Pid))
		if err != nil {
			t.Fatal(err)
		}
		_, after, _ := strings.Cut(string(text), "VmRSS:")
		kib, _ := strconv.Atoi(strings.Fields(after)[0])
		return kib
	}
	busy := resident()
	m.stop(syscall.SIGTERM)
	m.start()
	time.Sleep(time.Second)
	idle := resident()
	t.ReportMetric(float64(busy), "busy-KiB")
	t.ReportMetric(float64(idle), "restarted-KiB")
	if idle == 0 || idle > 80<<10 {
		t.Errorf("%d KiB resident", idle)
	}
}
