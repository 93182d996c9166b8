package engine

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// httpRoutes matches what wrk measures. Each takes a second per round, so variants of a path are left out.
const httpRoutes = `^((hand|dnet|dnet-cached|docker|netavark)/port/.*|(hand|dnet|docker|netavark)/bridge/http|(hand|docker|busy|busy-cached)/overlay/.*|` +
	`(hand|busy|busy-cached)/mesh/http)$`

// nginxConfig takes the file for the process ID. One process answers each request from memory.
const nginxConfig = `daemon off; master_process off; pid %s; events {}
http { access_log off; keepalive_requests 1000000; server { listen 80; return 200 ok; } }`

// measureHTTP returns probes by "scene/path/load", whose costs are the CPU nanoseconds per request of wrk against nginx. It must
// run before anything else listens on the servers' port 80.
func (r *rack) measureHTTP(only *regexp.Regexp) map[string]*probe {
	wanted := regexp.MustCompile(httpRoutes)
	probes, servers := make(map[string]*probe), make(map[string]*testhost.Process)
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
			probes[name] = &probe{}
		}
	}
	names := slices.Collect(maps.Keys(probes))
	for range *pathWrk {
		rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		for _, name := range names {
			probes[name].costs = append(probes[name].costs, r.requestCost(r.routes[filepath.Dir(name)], filepath.Base(name)))
		}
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

// requestCost returns the CPU time of a request while wrk has 32 connections open. wrk and nginx share one CPU, so that none
// of that time goes into waking another.
func (r *rack) requestCost(way route, load string) float64 {
	header := "Connection: keep-alive"
	if load == loadConnections {
		header = "Connection: close"
	}
	out := testhost.Run(r.b, way.client, "taskset", "--cpu-list", "0",
		"wrk", "--threads", "1", "--connections", "32", "--duration", "1s", "--header", header, "http://"+way.ipv4()+"/")
	found := regexp.MustCompile(`Requests/sec: +([1-9][0-9.]*)`).FindStringSubmatch(out)
	if found == nil || regexp.MustCompile(`Socket errors|Non-2xx`).MatchString(out) {
		r.b.Fatalf("wrk's requests failed:\n%s", out)
	}
	rate, err := strconv.ParseFloat(found[1], 64)
	ok(r.b, err)
	return 1e9 / rate // that CPU is never idle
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
