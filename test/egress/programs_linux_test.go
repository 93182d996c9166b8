package egress

import (
	"bufio"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

var workloadTime = flag.Duration("workload", 10*time.Minute, "how long real programs run under their suggested policy")

// roundTime is the time between two rounds of the workload. The rounds alternate between IPv4 and IPv6.
const roundTime = 20 * time.Second

// TestRealProgramsUnderSuggestedPolicy records curl, git, apt, a JVM and a statsd sender, applies the suggested policy unchanged, and
// runs them for twice the time that an idle address stays open. Nothing may fail, and nothing else may be reached.
func TestRealProgramsUnderSuggestedPolicy(t *testing.T) {
	kerneltest.NeedLong(t)
	t.Parallel()
	var group sync.WaitGroup // not t.Parallel, which may run one after the other
	group.Go(func() {
		t.Run("bridge, nftables", func(t *testing.T) {
			h := newBuildHost(t, "nftables", 0)
			h.dnet("network", "create", "--ipv6", "ci")
			h.recordAndRun(func() {})
		})
	})
	group.Go(func() {
		t.Run("overlay, iptables, restart", func(t *testing.T) {
			h := newBuildHost(t, "iptables", 1)
			h.dnet("cluster", "init", "--address", kerneltest.HostIPv4)
			h.dnet("network", "create", "--driver", "overlay", "--ipv6", "ci")
			h.recordAndRun(func() {
				fixture.OK(t, h.daemon.Stop(syscall.SIGTERM))
				h.startDaemon()
			})
		})
	})
	group.Wait()
}

// buildHost is a host with a real daemon.
type buildHost struct {
	*testhost.Host
	*internet
	t                 *testing.T
	program, settings string
	daemon            *testhost.Process
}

func newBuildHost(t *testing.T, backend string, bridgeNetfilter int) *buildHost {
	t.Helper()
	h := &buildHost{t: t, internet: newInternet(t), program: filepath.Join(binaries.Dir(t), "dnet")}
	h.Host = testhost.NewIdle(t, h.Lan.Host)
	fixture.Run(t, h.Namespace, "sysctl", "-qe", fmt.Sprint("net.bridge.bridge-nf-call-iptables=", bridgeNetfilter), fmt.Sprint("net.bridge.bridge-nf-call-ip6tables=", bridgeNetfilter))
	h.settings = h.WriteConfig(t, fmt.Sprintf("firewallbackend = %q\n", backend))
	h.startDaemon()
	return h
}

func (h *buildHost) startDaemon() {
	h.daemon = h.Start(h.t, "daemon", exec.Command(h.program, "daemon", "-c", h.settings, "-H", "unix://"+h.Socket()))
	h.AwaitDaemon(h.t, h.daemon)
}

// dnet runs a command, and returns its standard output.
func (h *buildHost) dnet(arguments ...string) string {
	h.t.Helper()
	var stderr strings.Builder
	cmd := h.CLI(h.program, arguments...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		h.t.Fatalf("dnet %q: %v: %s%s", arguments, err, out, &stderr)
	}
	return string(out)
}

// recordAndRun is the test on one host. It calls disturb between two rounds, while the first answers' addresses are still open.
func (h *buildHost) recordAndRun(disturb func()) {
	h.dnet("flows", "record", "--for", "app=build")
	recorded := h.startWorkload()
	recorded.round("4")
	recorded.round("6")
	recorded.useIdleConnections()
	recorded.stop()
	var suggestion string
	fixture.Eventually(h.t, "the last flow is recorded", func() bool {
		suggestion = h.dnet("policy", "suggest", "--for", "app=build")
		return strings.Contains(suggestion, "idle.example.org:8080")
	})
	h.t.Log(suggestion)
	file := filepath.Join(h.Dir, "build.yaml")
	fixture.OK(h.t, os.WriteFile(file, []byte(suggestion), 0o600))
	h.dnet("apply", "-f", file)
	h.dnet("flows", "stop")

	w, others := h.startWorkload(), map[string]string{"4": other4, "6": other6}
	w.useIdleConnections()
	w.tools.do("remember", "4")
	w.tools.do("remember", "6")
	start, rounds := time.Now(), int(*workloadTime/roundTime)+1
	for i := range rounds {
		// A round that starts at once would use the remembered address again, from the daemon's cache.
		time.Sleep(time.Until(start.Add(2*shortTTL + time.Duration(i)*roundTime)))
		version := []string{"4", "6"}[i%2]
		w.round(version)
		w.tools.do("confined", version, others[version])
		if i == rounds/3 {
			disturb()
		}
	}
	w.useIdleConnections()
	if *workloadTime > netstate.GrantIdleTime+time.Minute {
		w.tools.do("expired", "4")
		w.tools.do("expired", "6")
	}
	if strays := h.strays.Load(); strays > 0 {
		h.t.Errorf("%d forbidden queries, requests or datagrams have arrived", strays)
	}
	h.t.Logf("succeeded in %s: %v, the JVM %v, statsd %v", time.Since(start).Round(time.Second), w.tools.succeeded, w.jvm.succeeded, w.statsd.succeeded)
	w.stop()

	// A container without the policy reaches all that was forbidden.
	free := h.startClient("free", "bash", "testdata/tools.sh")
	for version, address := range others {
		free.do("unconfined", version, address)
	}
	free.stop()
	const arrivals = 2 * 5 // for each version a datagram, a query and three requests
	fixture.Eventually(h.t, "the servers count what is forbidden", func() bool { return h.strays.Load() >= arrivals })
}

// workload is three containers with the label app=build.
type workload struct {
	h                  *buildHost
	tools, jvm, statsd *client
}

func (h *buildHost) startWorkload() workload {
	return workload{
		h: h, tools: h.startClient("build", "bash", "testdata/tools.sh"), statsd: h.startClient("build", "python3", "testdata/statsd.py"),
		jvm: h.startClient("build", "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "testdata/Client.java"),
	}
}

func (w workload) round(version string) {
	for _, task := range []string{"fetch", "clone", "install"} {
		w.tools.do(task, version)
	}
	w.jvm.do("api", version)
	w.jvm.do("db", version)
	before := w.h.metrics.Load()
	w.statsd.do("send", version)
	fixture.Eventually(w.h.t, "statsd gets its counter by IPv"+version, func() bool { return w.h.metrics.Load() == before+1 })
}

// useIdleConnections sends a request on the JVM's connections that no round uses.
func (w workload) useIdleConnections() {
	w.jvm.do("idle", "4")
	w.jvm.do("idle", "6")
}

func (w workload) stop() {
	for _, c := range []*client{w.tools, w.jvm, w.statsd} {
		c.stop()
	}
}

// client is a program of testdata in a container. It runs a task for each line of input, and answers with one line.
type client struct {
	t       *testing.T
	process *testhost.Process
	input   io.WriteCloser
	output  *os.File
	lines   *bufio.Reader
	// succeeded counts by task.
	succeeded map[string]int
}

func (h *buildHost) startClient(app string, command ...string) *client {
	h.t.Helper()
	// env drops the proxy settings of this machine.
	cmd := h.CLI(h.program, slices.Concat([]string{
		"run", "--network", "ci", "--label", "app=" + app, "--dns", kerneltest.NeighborIPv4, "--", "env", "-i", "PATH=/usr/bin", "HOME=" + h.t.TempDir(),
	}, command)...)
	output, childEnd, err := os.Pipe()
	fixture.OK(h.t, err)
	h.t.Cleanup(func() { _ = output.Close() })
	cmd.Stdout, cmd.Stderr = childEnd, os.Stderr
	c := &client{t: h.t, input: fixture.Must[io.WriteCloser](h.t)(cmd.StdinPipe()), output: output, lines: bufio.NewReader(output), succeeded: make(map[string]int)}
	c.process = h.Start(h.t, command[0], cmd)
	fixture.OK(h.t, childEnd.Close())
	return c
}

func (c *client) do(words ...string) {
	c.t.Helper()
	_, err := fmt.Fprintln(c.input, strings.Join(words, " "))
	fixture.OK(c.t, err)
	fixture.OK(c.t, c.output.SetReadDeadline(time.Now().Add(4*kerneltest.Limit))) // the first task waits for the JVM's compiler
	switch answer, err := c.lines.ReadString('\n'); {
	case err != nil:
		c.t.Fatalf("%q: %v; succeeded before: %v", words, err, c.succeeded)
	case answer != "ok\n":
		c.t.Errorf("%q after %d successes: %s", words, c.succeeded[words[0]], answer)
	default:
		c.succeeded[words[0]]++
	}
}

func (c *client) stop() {
	c.t.Helper()
	fixture.OK(c.t, c.input.Close())
	fixture.OK(c.t, c.process.Wait())
}
