package docker

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// httpRoutes matches the names of the paths that we also measure with wrk.
const httpRoutes = `^((hand|dnet|dnet-cached|docker|netavark)/(port|overlay)/.*|(hand|dnet|dnet-cached|docker|netavark)/bridge/http|` +
	`(hand|busy|busy-cached)/mesh/http)$`

// nginxConfig takes the file for the process ID. One process answers each request from memory.
const nginxConfig = `daemon off; master_process off; pid %s; events {}
http { access_log off; keepalive_requests 1000000; keepalive_timeout 1h; client_header_timeout 1h; server { listen 80; return 200 ok; } }`

// measureHTTP returns probes by "scene/path/load", whose costs are the CPU nanoseconds per request of wrk against nginx. It must
// run before anything else listens on the servers' port 80.
func (r *rack) measureHTTP(only *regexp.Regexp) map[string]*probe {
	wanted := regexp.MustCompile(httpRoutes)
	probes, servers := make(map[string]*probe), make(map[string]*testhost.Process)
	clients := make(map[string]wrk)
	for path, way := range r.routes {
		for _, name := range []string{path + "/" + loadHTTP, path + "/" + loadConnections} {
			if *pathWrk == 0 || !wanted.MatchString(name) || !only.MatchString(name) {
				continue
			}
			if servers[way.server] == nil {
				servers[way.server] = r.startNginx(way.server)
			}
			err := testhost.Await(kerneltest.Limit, "nginx on "+name, func() error {
				_, err := get(way.client, way.ipv4())
				return err
			})
			if err != nil {
				r.b.Fatalf("%v\n%s", err, servers[way.server].Log)
			}
			probes[name], clients[name] = &probe{}, r.startWrk(way, filepath.Base(name), servers[way.server])
		}
	}
	names := slices.Collect(maps.Keys(probes))
	for range *pathWrk {
		rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		for _, name := range names {
			probes[name].costs = append(probes[name].costs, clients[name].turn())
		}
	}
	for name, client := range clients {
		client.finish(name)
	}
	for _, server := range servers {
		ok(r.b, server.Stop(syscall.SIGTERM))
	}
	return probes
}

func (r *rack) startNginx(namespace string) *testhost.Process {
	h := testhost.NewIdle(r.b, namespace)
	ok(r.b, os.MkdirAll("/var/lib/nginx", 0o755)) // for its temporary files; /var/lib is private to the test
	ok(r.b, os.WriteFile(h.Dir+"/conf", fmt.Appendf(nil, nginxConfig, h.Dir+"/pid"), 0o600))
	return h.Start(r.b, "nginx", exec.Command("taskset", "--cpu-list", "0", "nginx", "-e", "stderr", "-c", h.Dir+"/conf"))
}

// wrk is an HTTP client with 32 connections. It runs in short turns, and is suspended between them, because turns as long as
// a second would mostly measure changes in the machine's speed. It shares one CPU with its server, so that no time is spent
// waking another CPU.
type wrk struct {
	b              *testing.B
	client, server *testhost.Process
}

func (r *rack) startWrk(way route, load string, server *testhost.Process) wrk {
	header := "Connection: keep-alive"
	if load == loadConnections {
		header = "Connection: close"
	}
	command := exec.Command("taskset", "--cpu-list", "0",
		"wrk", "--threads", "1", "--connections", "32", "--duration", "20m", "--header", header, "http://"+way.ipv4()+"/")
	w := wrk{r.b, testhost.NewIdle(r.b, way.client).Start(r.b, "wrk", command), server}
	w.turn()
	return w
}

// progress returns the CPU nanoseconds that wrk and its server have used, and the number of requests, counted as wrk's
// writes.
func (w wrk) progress() (cpu, requests int64) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", w.client.Process.Pid))
	ok(w.b, err)
	_, writes, _ := strings.Cut(string(text), "syscw:")
	_, err = fmt.Sscan(writes, &requests)
	ok(w.b, err)
	return cpuTime([]int32{processClock(w.client.Process.Pid), processClock(w.server.Process.Pid)}), requests
}

// turn lets the client run briefly, and returns the CPU nanoseconds of a request.
func (w wrk) turn() float64 {
	const length = int64(30 * time.Millisecond)
	firstCPU, firstRequests := w.progress()
	ok(w.b, w.client.Process.Signal(syscall.SIGCONT))
	cpu, requests := firstCPU, firstRequests
	for end := time.Now().Add(kerneltest.Limit); cpu-firstCPU < length || requests == firstRequests; cpu, requests = w.progress() {
		if time.Now().After(end) {
			w.b.Fatalf("wrk makes no progress:\n%s", w.client.Log)
		}
		time.Sleep(10 * time.Millisecond)
	}
	ok(w.b, w.client.Process.Signal(syscall.SIGSTOP))
	for last := firstCPU; cpu != last; cpu, requests = w.progress() { // until the server has answered all
		last = cpu
		time.Sleep(3 * time.Millisecond)
	}
	return float64(cpu-firstCPU) / float64(requests-firstRequests)
}

// finish stops the client, and fails the benchmark if any request has failed.
func (w wrk) finish(name string) {
	pid := w.client.Process.Pid
	ok(w.b, unix.Tgkill(pid, pid, unix.SIGINT)) // the main thread must wake up
	ok(w.b, w.client.Process.Signal(syscall.SIGCONT))
	ok(w.b, w.client.Wait())
	if out := w.client.Log.String(); regexp.MustCompile(`(connect|read|write) [1-9]|Non-2xx`).MatchString(out) { // its pauses count as timeouts
		w.b.Errorf("%s: wrk's requests failed:\n%s", name, out)
	}
}

// ipv4 returns the route's IPv4 address and port.
func (way route) ipv4() string {
	for _, to := range way.to {
		if to.Addr().Is4() {
			return to.String()
		}
	}
	return ""
}
