package systemd

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/util/backoff"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

var (
	updates  = flag.Int("updates", 10, "how many updates TestPlannedChanges makes")
	spinners = flag.Int("spinners", 0, "how many busy loops run beside the changes of TestPlannedChanges")
)

// server is a service of testdata/lossless.yaml.
type server struct {
	name string
	// entry is the host whose published port the clients use.
	entry           *host
	port, proxyPort int
	// frontPort leads to it through a stock nginx on each host. It is zero if there is no such way.
	frontPort int
}

// route is one way to a server, with the results of its requests.
type route struct {
	server, through string
	// find returns the address and namespace to use for a new connection.
	find func(context.Context) (way, error)

	mu sync.Mutex
	// answered has the backends that have answered.
	answered map[string]bool
	// connections counts the requests that opened a new connection. reused counts the requests on a kept-alive connection.
	connections, reused int
	// lost holds the errors of requests on new connections, and cut the errors of requests on reused ones.
	lost, cut []error
}

// routes returns the routes to a server: its published port, its name, Traefik and nginx. The name is looked up for each
// connection, in a container's network namespace.
func (s server) routes(proxy *host, namespace string) []*route {
	at := func(h *host, port int) func(context.Context) (way, error) {
		return func(context.Context) (way, error) { return way{address: fmt.Sprint(h.address, ":", port)}, nil }
	}
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (conn net.Conn, err error) {
		err = kerneltest.Do(namespace, func() (err error) {
			conn, err = new(net.Dialer).DialContext(ctx, network, "127.0.0.11:53")
			return err
		})
		return conn, err
	}}
	byName := func(ctx context.Context) (way, error) {
		addresses, err := resolver.LookupNetIP(ctx, "ip4", s.name+".")
		if err != nil {
			return way{}, err
		}
		return way{namespace, addresses[0].Unmap().String() + ":80"}, nil
	}
	routes := []*route{
		{server: s.name, through: "the published port", find: at(s.entry, s.port), answered: make(map[string]bool)},
		{server: s.name, through: "its name", find: byName, answered: make(map[string]bool)},
		{server: s.name, through: "Traefik", find: at(proxy, s.proxyPort), answered: make(map[string]bool)},
	}
	if s.frontPort != 0 {
		routes = append(routes, &route{server: s.name, through: "nginx", find: at(s.entry, s.frontPort), answered: make(map[string]bool)})
	}
	return routes
}

func (r *route) request(ctx context.Context, c *client, capture *testhost.Capture) {
	began, isNew := time.Now(), c.conn == nil
	var w way
	var body []byte
	var err error
	if isNew {
		w, err = r.find(ctx)
	}
	if err == nil {
		body, err = c.get(w)
	}
	if err != nil || !c.keepAlive {
		c.hangUp()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	count, failures := &r.reused, &r.cut
	if isNew {
		count, failures = &r.connections, &r.lost
	}
	*count++
	if err != nil {
		if isNew {
			err = capture.Lost(began, fmt.Errorf("%s through %s: %w", r.server, r.through, err))
		}
		*failures = append(*failures, err)
		return
	}
	r.answered[strings.TrimSpace(string(body))] = true
}

// plannedChanges is the project of testdata/lossless.yaml, with Traefik on the first host.
type plannedChanges struct {
	site
	// namespace is the network namespace of Traefik's container.
	namespace string
	// options are further lines of compose.hosts.
	options string
}

// up deploys the project, with the replicas on some hosts.
func (p plannedChanges) up(t *testing.T, flags string, replicas ...*host) {
	t.Helper()
	lines := "service traefik: dockerapi\n" + p.options
	for i, others := range []string{"traefik", "single-nginx single-abrupt", ""} {
		if slices.Contains(replicas, p.hosts[i]) {
			others += " nginx abrupt"
		}
		lines += p.hosts[i].name + " front " + others + "\n"
	}
	p.hosts[0].write(t, "compose.hosts", []byte(lines))
	began := time.Now()
	out := p.hosts[0].Run(t, "dnet compose up "+flags)
	t.Logf("up %s: from %s to %s: %s", flags, began.Format(time.StampMilli), time.Now().Format(time.StampMilli), out[strings.LastIndex(out, "\n")+1:])
}

// containers returns the short IDs of a server's containers. Each container answers requests with its ID.
func (p plannedChanges) containers(t *testing.T, server string) (all []string) {
	t.Helper()
	for _, h := range p.hosts {
		all = append(all, strings.Fields(h.Run(t, "docker ps -q -f label=com.docker.compose.service="+server))...)
	}
	return all
}

// startClients starts two clients on each route. One opens a new connection for each request, and the other keeps its
// connection alive.
func (p plannedChanges) startClients(t *testing.T, servers []server) (routes []*route, stop func()) {
	var clients sync.WaitGroup
	var stopped atomic.Bool
	capture := startCapture(t, p.hosts)
	for _, s := range servers {
		routes = append(routes, s.routes(p.hosts[0], p.namespace)...)
	}
	for _, r := range routes {
		for _, c := range []client{{path: "/"}, {path: "/", keepAlive: true}} {
			clients.Go(func() {
				defer c.hangUp()
				for !stopped.Load() && backoff.Sleep(t.Context(), 2*requestPause) == nil {
					r.request(t.Context(), &c, capture)
				}
			})
		}
	}
	return routes, func() {
		stopped.Store(true)
		clients.Wait()
		capture.Stop()
	}
}

// awaitAnswers waits until all of a server's containers have answered on each route again, and checks how many there are.
func (p plannedChanges) awaitAnswers(t *testing.T, routes []*route, replicas int) {
	t.Helper()
	containers := make(map[string][]string)
	for _, r := range routes {
		r.mu.Lock()
		clear(r.answered)
		r.mu.Unlock()
		if containers[r.server] == nil {
			containers[r.server] = p.containers(t, r.server)
		}
	}
	for _, r := range routes {
		want := containers[r.server]
		if len(want) != replicas {
			t.Fatalf("%s has the containers %s, want %d", r.server, want, replicas)
		}
		await(t, r.server+" through "+r.through, func() error {
			r.mu.Lock()
			defer r.mu.Unlock()
			if slices.ContainsFunc(want, func(id string) bool { return !r.answered[id] }) {
				return fmt.Errorf("%v have answered, want %s; %w", r.answered, want, errors.Join(r.lost[max(0, len(r.lost)-3):]...))
			}
			return nil
		})
	}
}

// underLoad runs a subtest that applies a change under load, after which each server must have the given number of replicas.
// No new connection may fail. A request on a kept-alive connection can be sent just as the server closes it, so such
// failures are only counted.
func (p plannedChanges) underLoad(t *testing.T, name string, servers []server, replicas int, change func(*testing.T)) {
	t.Run(name, func(t *testing.T) {
		routes, stop := p.startClients(t, servers)
		defer stop()
		change(t)
		p.awaitAnswers(t, routes, replicas)
		stop()
		for _, r := range routes {
			t.Logf("%s through %s: %d of %d new connections and %d of %d keep-alive requests have failed", r.server, r.through, len(r.lost), r.connections, len(r.cut), r.reused)
			if len(r.lost) > 0 {
				t.Errorf("%s through %s loses new connections:\n%v", r.server, r.through, errors.Join(r.lost[:min(len(r.lost), 5)]...))
			}
		}
	})
}

func newPlannedChanges(t *testing.T) plannedChanges {
	p := plannedChanges{site: newSite(t)}
	first := p.hosts[0]
	p.ca.pullTool(t, first, "traefik", `ENTRYPOINT ["traefik"]`)
	for _, h := range p.hosts {
		h.Run(t, `sed -i '/^\[dnet\]/a dockerapi = true' /etc/default/libnetwork.toml; systemctl restart dnet`)
	}
	p.awaitMembers(t)
	copyFiles(t, "testdata/lossless.yaml", first.file("compose.yaml"))
	first.Run(t, "docker tag nginx single; docker tag nginx front")
	p.up(t, "", p.hosts...)
	key := first.Run(t, "realpath $(docker inspect --format '{{.NetworkSettings.SandboxKey}}' shop-traefik-1)")
	p.namespace = filepath.Join("/proc", first.init, "root", key)
	return p
}

// TestPlannedChanges applies every kind of planned change to two kinds of server, and checks that no new connection is lost.
func TestPlannedChanges(t *testing.T) {
	p := newPlannedChanges(t)
	first, second, third := p.hosts[0], p.hosts[1], p.hosts[2]
	replicated := []server{{"nginx", first, 8080, 9080, 7080}, {"abrupt", first, 8081, 9081, 7081}}
	single := []server{{"single-nginx", second, 8082, 9082, 0}, {"single-abrupt", second, 8083, 9083, 0}}
	for replicas, servers := range map[int][]server{3: replicated, 1: single} { // Traefik needs a moment to find them
		routes, stop := p.startClients(t, servers)
		t.Cleanup(stop)
		p.awaitAnswers(t, routes, replicas)
		stop()
	}
	for range *spinners {
		spinner := exec.CommandContext(t.Context(), "sh", "-c", "while :; do :; done")
		spinner.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		check(t, kerneltest.StartChild(spinner))
		t.Cleanup(func() { _ = spinner.Wait() }) // it is killed
	}
	replace := func(t *testing.T, servers []server) {
		old := slices.Concat(p.containers(t, servers[0].name), p.containers(t, servers[1].name))
		p.up(t, "", p.hosts...)
		for _, id := range slices.Concat(p.containers(t, servers[0].name), p.containers(t, servers[1].name)) {
			if slices.Contains(old, id) {
				t.Errorf("the container %s has not been replaced", id)
			}
		}
	}

	p.underLoad(t, "updates", replicated, 3, func(t *testing.T) {
		for range *updates {
			first.pullNginx(t)
			replace(t, replicated)
		}
	})
	p.underLoad(t, "all hosts at once", replicated, 3, func(t *testing.T) {
		p.options = "service nginx: start-first parallelism=0\nservice abrupt: start-first parallelism=0\n"
		defer func() { p.options = "" }()

		first.pullNginx(t)
		replace(t, replicated)
	})
	p.underLoad(t, "start first", single, 1, func(t *testing.T) {
		first.Run(t, "docker tag nginx single")
		replace(t, single)
	})
	p.underLoad(t, "restart", replicated, 3, func(t *testing.T) { first.Run(t, "dnet compose restart nginx abrupt") })
	p.underLoad(t, "scale up", replicated, 4, func(t *testing.T) { p.up(t, "--scale nginx=2 --scale abrupt=2", first, second) })
	p.underLoad(t, "scale down", replicated, 2, func(t *testing.T) { p.up(t, "--scale nginx=1 --scale abrupt=1", first, second) })
	p.underLoad(t, "move", replicated, 2, func(t *testing.T) {
		p.up(t, "", second, third)
		first.Run(t, `test "$(docker ps --format '{{.Names}}' | sort | xargs)" = "shop-front-1 shop-traefik-1"`)
	})
	p.underLoad(t, "reboot", replicated, 2, func(t *testing.T) {
		t.Log("the shutdown begins at", time.Now().Format(time.StampMilli))
		third.shutDown(t)
		t.Log("the boot begins at", time.Now().Format(time.StampMilli))
		third.powerOn(t)
		third.Await(t, `test "$(docker ps -q | wc -l)" = 3`)
	})
}
