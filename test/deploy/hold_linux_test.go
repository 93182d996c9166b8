package deploy

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

const (
	caddyPort, traefikPort, socketTraefikPort = 8081, 8082, 8083

	// proxiesFile is a second project, with the proxies of docs/guides/https.md, and a Traefik on Docker's own socket.
	proxiesFile = `
services:
  caddy:
    image: caddy
    command: [caddy, run, --config, /Caddyfile]
    ports: ["8081:80"]
    volumes: ["./Caddyfile:/Caddyfile:ro"]
  traefik: &traefik
    image: traefik
    command: [traefik, --providers.docker.exposedbydefault=false, "--entrypoints.web.address=:80"]
    ports: ["8082:80"]
    volumes: ["/var/run/docker.sock:/var/run/docker.sock:ro"]
  plain:
    <<: *traefik
    ports: ["8083:80"]
networks: {default: {name: defaults_default, external: true}}`

	caddyfile = ":80 {\n\treverse_proxy backend:80 {\n\t\ttransport http {\n\t\t\tdial_timeout 60s\n\t\t}\n\t}\n}\n"
)

// newDefaults returns the project "defaults" on new hosts, deployed with the given lines of compose.hosts.
func newDefaults(t *testing.T, lines ...string) project {
	p := newRelease(t, len(lines))
	p.name = "defaults"

	p.place(lines...)
	p.run("git init --quiet; git add .; dnet compose up")
	return p
}

// tally has the results of the requests to one port.
type tally struct {
	mu       sync.Mutex
	sent     int
	failures []error
}

func (r *tally) sendRequest(h *host, port int) {
	began := time.Now()
	_, err := testhost.Get(h.Address(), port)

	r.mu.Lock()
	defer r.mu.Unlock()
	r.sent++
	if err != nil {
		r.failures = append(r.failures, fmt.Errorf("at %s: %w", began.Format("15:04:05.000"), err))
	}
}

// countRequests runs an action while it opens ten connections a second to each port of the first host. Unlike underLoad, it does
// not wait for one answer before it sends the next request, so many connections wait in a hold.
func (p project) countRequests(ports []int, action func()) map[int]*tally {
	tallies, ended := map[int]*tally{}, make(chan struct{})
	var clients sync.WaitGroup
	defer clients.Wait()
	defer close(ended)

	for _, port := range ports {
		result := &tally{}
		tallies[port] = result

		clients.Go(func() {
			for pace := time.Tick(100 * time.Millisecond); ; {
				select {
				case <-ended:
					return
				case <-pace:
					clients.Go(func() { result.sendRequest(p.fleet[0], port) })
				}
			}
		})
	}

	action()
	return tallies
}

// awaitPage waits until a port of the first host serves a page that matches a pattern.
func (p project) awaitPage(port int, pattern string) {
	p.t.Helper()
	p.fleet[0].Await(p.t, fmt.Sprintf("timeout 3 busybox wget -qO- 127.0.0.1:%d | grep -x '%s'", port, pattern))
}

// deployProxies deploys proxiesFile on a server.
func deployProxies(t *testing.T, server *host) {
	server.Run(t, "dnet setup docker --docker-api true")
	check(t, errors.Join(server.StopDnet(syscall.SIGTERM), server.StartDnet(testhost.ProgramsDir)))

	proxyImage(t, server, "caddy")
	proxyImage(t, server, "traefik")
	replaceFile(t, server, "proxies/compose.yaml", proxiesFile)
	replaceFile(t, server, "proxies/Caddyfile", caddyfile)

	proxies := project{fleet{server}, t, "proxies"}
	proxies.place("host1", "service traefik: dockerapi")
	proxies.run("dnet compose up")
}

// TestDefaultReleasesLoseNothing changes a project that has no option and no health check, on one server, behind nginx, Caddy and
// Traefik. Only Traefik on Docker's own socket may lose requests, because Docker stops listing the application.
func TestDefaultReleasesLoseNothing(t *testing.T) {
	kerneltest.NeedLong(t)
	p := newDefaults(t, "host1")
	deployProxies(t, p.fleet[0])

	names := map[int]string{proxyPort: "nginx", caddyPort: "Caddy", traefikPort: "Traefik", socketTraefikPort: "Traefik on Docker's socket"}
	ports := []int{proxyPort, caddyPort, traefikPort, socketTraefikPort}
	for _, port := range ports {
		p.awaitPage(port, "hello-1")
	}

	for _, step := range []struct{ script, prints, page string }{
		{"echo VERSION=2 >.env; dnet compose up", "updated app in", "hello-2"},
		{"sed -i s/=hello/=welcome/ code/run; dnet compose up --dry-run; dnet compose up", "code/run", "welcome-2"},
		{"! VERSION=bad dnet compose up", "app is rolled back", "welcome-2"},
		{"dnet compose restart db", "changed: host1", "welcome-2"},
		{"dnet compose up --force-recreate --no-deps proxy", "updated proxy in", "welcome-2"},
	} {
		tallies := p.countRequests(ports, func() { p.run(step.script, step.prints) })

		for _, port := range ports {
			result := tallies[port]
			t.Logf("%s: %d of %d requests to %s have failed", step.script, len(result.failures), result.sent, names[port])

			if port == socketTraefikPort {
				result.failures = slices.DeleteFunc(result.failures, func(err error) bool { return strings.HasSuffix(err.Error(), "404 Not Found") })
			}
			if len(result.failures) > 0 || result.sent == 0 {
				t.Errorf("%s loses requests to %s: %v", step.script, names[port], errors.Join(result.failures[:min(len(result.failures), 5)]...))
			}
			p.awaitPage(port, step.page)
		}
	}
}

// hasHold is a command that succeeds while the project "defaults" has a hold.
const hasHold = `dnet network inspect defaults_default | grep -q '"holds"'`

// TestHoldIsNamed asks why and ps while a slow successor starts.
func TestHoldIsNamed(t *testing.T) {
	kerneltest.NeedLong(t)
	p := newDefaults(t, "host1")

	output := p.run(`sed -i 's/^sleep 2/sleep 15/' code/run; dnet compose up >log 2>&1 &
		until docker exec backend sh -c 'ps | grep -q "[s]leep 15"'; do kill -0 $!; sleep 0.2; done
		dnet why defaults-proxy-1 app:80 || true; dnet compose ps; wait $!`, "it is being replaced, and a hold makes", `a command is replacing container "backend"`)
	t.Log(output)

	if output := p.run("dnet why defaults-proxy-1 app:80; dnet compose ps"); strings.Contains(output, "a hold") {
		t.Errorf("after the release:\n%s", output)
	}
}

// TestHoldLimitsItsWaitForAHealthCheck releases a server whose health check passes only after a client has connected.
func TestHoldLimitsItsWaitForAHealthCheck(t *testing.T) {
	kerneltest.NeedLong(t)

	p := project{newFleet(t, 1), t, "peers"}
	image(t, p.fleet[0], "box", "one")
	replaceFile(t, p.fleet[0], "peers/compose.yaml", `
services:
  web:
    image: box
    environment: [VERSION]
    ports: ["8080:80"]
    healthcheck: {test: "test $$VERSION = 1 || test -e /met", start_period: 5m}`)

	for _, options := range []string{"", "service web: named"} {
		p.place("host1", options)
		p.run("VERSION=1 dnet compose up")

		waited := p.run(`VERSION=2 dnet compose up >log 2>&1 &
			until docker exec peers-web-1 grep -q ^2/ /tmp/index.html 2>/dev/null; do kill -0 $!; sleep 0.2; done; began=$(date +%s)
			until timeout 1 busybox wget -qO- 127.0.0.1:8080 >/dev/null 2>&1; do kill -0 $!; sleep 0.2; done; ended=$(date +%s)
			docker exec peers-web-1 touch /met; wait $!; echo $((ended - began))`)

		seconds, err := strconv.Atoi(waited)
		check(t, err)
		if isHeld := seconds >= int(cnm.LongestHealthWait.Seconds())/2; isHeld != (options == "") {
			t.Errorf("with %q, a client has waited for %d s", options, seconds)
		}
	}
}

// TestGeneratedHolds releases, restarts, moves and spreads an application behind an nginx that has resolved its name once. During
// each hold, it kills the command, the agent or the daemon of the application's host. The hold must end, a container must serve, and
// the same command must then finish the job. nginx must find the application without a restart.
func TestGeneratedHolds(t *testing.T) {
	kerneltest.NeedLong(t)

	seed := kerneltest.Seed(t)
	random := rand.New(rand.NewPCG(seed, 1))
	p := newDefaults(t, "host1 proxy db", "host2 app", "host3")
	const proxyStart = "docker inspect --format '{{.State.StartedAt}}' defaults-proxy-1"
	started := p.fleet[0].Run(t, proxyStart)

	victims, changes := []string{"command", "agent", "daemon"}, []string{"restart", "move", "release"}
	version, home := 1, p.fleet[1]
	for _, i := range random.Perm(len(victims) * len(changes))[:6] {
		victim, change := victims[i%len(victims)], changes[i/len(victims)]

		command, oldHome := "dnet compose up", home
		switch change {
		case "restart":
			command = "dnet compose restart app"
		case "move":
			home = p.fleet[4-home.Number]
			p.place("host1 proxy db", oldHome.Name, home.Name+" app")
		case "release":
			version++
			p.run(fmt.Sprintf("echo VERSION=%d >.env", version))
		}

		afterStop := random.IntN(2) == 0
		t.Logf("seed %d: the %s is killed in a %s on %s; after the stop: %t", seed, victim, change, oldHome.Name, afterStop)
		t.Log(p.killInHold(command, victim, oldHome, afterStop))

		p.fleet[0].Await(t, "! "+hasHold)
		if change != "move" || victim != "command" { // only the command can create the container on the new host
			p.awaitPage(proxyPort, "hello-.*")
		}

		p.run(command)
		p.serves(p.fleet[0].Address(), proxyPort, fmt.Sprint("hello-", version))
	}

	for _, lines := range [][]string{{"host2 app", "host3 app"}, {"host2", "host3 app"}} {
		p.place(append([]string{"host1 proxy db"}, lines...)...)
		p.underLoad(proxyPort, p.fleet[:1], "dnet compose up")
	}

	if now := p.fleet[0].Run(t, proxyStart); now != started {
		t.Errorf("nginx started at %s, and again at %s", started, now)
	}
}

// killInHold runs a command, and kills it, or the agent or the daemon of a host, once its hold has begun or the old container has
// stopped. It starts the daemon again, and returns the command's output.
func (p project) killInHold(command, victim string, h *host, afterStop bool) string {
	old := h.Run(p.t, "docker inspect --format '{{.State.Pid}}' backend")

	printed := make(chan string, 1)
	go func() {
		output, _ := p.try("echo $$ >/run/command.pid; exec " + command) // it may survive
		printed <- output
	}()

	p.fleet[0].Await(p.t, hasHold)
	if afterStop {
		h.Await(p.t, "test ! -e /proc/"+old)
	}

	switch victim {
	case "command":
		p.fleet[0].Run(p.t, "kill -KILL $(cat /run/command.pid)")
	case "agent": // the host has a PID namespace of its own
		h.Run(p.t, "pkill -KILL --full '[c]ompose agent$'")
	case "daemon":
		check(p.t, errors.Join(h.StopDnet(syscall.SIGKILL), h.StartDnet(testhost.ProgramsDir)))
	}

	return <-printed
}
