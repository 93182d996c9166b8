package compose

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

func TestTwin(t *testing.T) {
	image := os.Getenv("LIBNETWORK_TWIN_IMAGE")
	if image == "" {
		t.Skip("needs LIBNETWORK_TWIN_IMAGE=$(scripts/twin-image), which make long ONLY=runtimes/versions sets")
	}
	testhost.Reserve(t, 3)
	testhost.UseDocker(t)
	compose := filepath.Join(kerneltest.Conda(t, "compose"), "bin", "docker-compose")
	programs := binaries.Dir(t, "dnet", "dnetd", "dnet-compose", "dnet-store", "dnet-wireguard")
	t.Run("bridge", func(t *testing.T) { newSite(t, 1, "", compose, image, false).drive(t) })
	t.Run("dnet", func(t *testing.T) { newSite(t, 3, programs, compose, image, false).drive(t) })
	t.Run("compose", func(t *testing.T) { newSite(t, 3, programs, compose, image, true).drive(t) })
}

// drive runs the operations, each on the result of those before it.
func (s *site) drive(t *testing.T) {
	s.up(t, "alerts", "")
	s.checkAlertmanagers(t)
	alertmanagersStay := s.watchAlertmanagers(t)
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"up", s.start},
		{"differences", s.differences},
		{"rabbitmq", s.rabbitMQ},
		{"scale", s.scale},
		{"build", s.build},
		{"restart", s.restart},
		{"pause", s.pause},
		{"network connect", s.connect},
		{"alertmanager", alertmanagersStay},
		{"reboot", s.reboot},
		{"power cut", s.powerCut},
		{"down", s.down},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

func (s *site) start(t *testing.T) {
	create := "docker network create shared"
	if s.onDnet() {
		create += " --driver dnet --ipam-driver null --opt network=shared --opt driver=overlay"
	}
	for _, h := range s.hosts {
		h.Run(t, create)
	}
	for _, project := range projects() {
		s.up(t, project, "")
	}
	s.formRedisCluster(t)
	s.checkAll(t)
	// nginx exits if its first query is not answered.
	if restarts := s.hostOf("admin").Run(t, "docker inspect --format '{{.RestartCount}}' "+s.container("admin")); restarts != "0" {
		t.Errorf("the service admin needed %s restarts", restarts)
	}
}

// differences checks that what works only on Docker's bridge is on the limits page.
func (s *site) differences(t *testing.T) {
	differs := func(t *testing.T, text string, err error) {
		t.Helper()
		switch {
		case !s.onDnet():
			check(t, err)
		case err == nil:
			t.Errorf("this works now: remove %q from the limits page", text)
		default:
			checkLimit(t, text, err)
		}
	}
	t.Run("routing", func(t *testing.T) {
		laptop, meter := s.address(t, "laptop", "default"), s.address(t, "meter", "lab")
		check(t, s.says("meter", "ip route replace "+laptop+" via "+s.address(t, "router", "lab"), ""))
		check(t, s.says("laptop", "ip route replace "+meter+" via "+s.address(t, "router", "default"), ""))
		err := s.says("laptop", "timeout 3 wget -q -O - http://"+meter+"/", "meter")
		if s.unchanged { // dnet compose turns the source check off for a service with NET_ADMIN
			check(t, err)
			return
		}
		differs(t, routerLimit, err)
	})
}

// The manual's words for the known differences from Docker's bridge.
const (
	routerLimit      = "A router must masquerade"
	bootAddressLimit = "containers with the same ports that start together need the endpoint option"
)

// TestKnownDifferencesAreDocumented finds a reworded limit without the hosts that TestTwin needs.
func TestKnownDifferencesAreDocumented(t *testing.T) {
	for _, text := range []string{routerLimit, bootAddressLimit} {
		checkLimit(t, text, errors.New("TestTwin expects it"))
	}
}

// checkLimit fails the test unless the limits page or the overlay driver's page contains the text that documents a known
// difference.
func checkLimit(t *testing.T, text string, difference error) {
	t.Helper()
	page, err := os.ReadFile("../../docs/limits.md")
	check(t, err)
	overlay, err := os.ReadFile("../../docs/reference/drivers/overlay.md")
	check(t, err)
	if !strings.Contains(string(page)+string(overlay), text) {
		t.Errorf("the limits page does not say %q: %v", text, difference)
	}
	t.Logf("known difference: %v", difference)
}

// followProxy restarts the service admin on dnet if the proxy has left its old address, because nginx resolves the name only once.
func (s *site) followProxy(t *testing.T, old string) {
	t.Helper()
	if !s.onDnet() {
		return
	}
	var address string
	await(t, "the proxy's name", func() (err error) {
		if address, err = s.inside("proxy", "hostname -i"); err != nil {
			return err
		}
		return s.says("admin", "getent ahostsv4 proxy | cut -d ' ' -f 1 | sort -u", address)
	})
	if address != old {
		checkLimit(t, bootAddressLimit, fmt.Errorf("the proxy has moved from %s to %s", old, address))
		s.hostOf("admin").Run(t, s.composeCommand("shop", "restart --no-deps admin"))
	}
}

func (s *site) scale(t *testing.T) {
	more := []int{0, 1, 2, 1, 2}
	if s.unchanged { // dnet compose gives each host the same number
		more = append(more, 0)
	}
	for _, hosts := range [][]int{more, {0, 1, 2}} {
		s.service("web").hosts = hosts
		s.up(t, "shop", "")
		s.checkProxy(t)
		s.checkNames(t)
	}
}

func (s *site) build(t *testing.T) {
	s.version++
	s.up(t, "shop", "--build")
	s.checkProxy(t)
	s.checkNames(t)
}

// restart restarts one service at a time. The service admin has resolved the name proxy once, so that must keep its address.
func (s *site) restart(t *testing.T) {
	for _, name := range []string{"proxy", "db", "redis2", "laptop"} {
		s.hostOf(name).Run(t, s.composeCommand(s.service(name).project, "restart --no-deps "+name))
	}
	s.checkAll(t)
}

func (s *site) pause(t *testing.T) {
	h := s.hostAt(s.service("web"), 2)
	paused := h.Run(t, "docker ps --latest --quiet --filter label=com.docker.compose.service=web")
	h.Run(t, "docker pause "+paused)
	// Caddy tries another replica, so no request fails. A frozen process would outlive its host.
	others := s.pages(t)
	var errs []error
	for range 6 {
		page, err := s.get("proxy", 8080)
		if err == nil && !strings.Contains(strings.Join(others, " "), page) {
			err = fmt.Errorf("got %q, want one of %q", page, others)
		}
		errs = append(errs, err)
	}
	h.Run(t, "docker unpause "+paused)
	check(t, errors.Join(errs...))
	s.checkProxy(t)
	s.checkNames(t)
}

// connect puts the laptop on a network of another project. Both directions work at once.
func (s *site) connect(t *testing.T) {
	h, laptop := s.hostOf("laptop"), s.container("laptop")
	const reach = "ping -c 1 -W 5 %s >/dev/null && echo yes || echo no"
	h.Run(t, "docker network connect --alias visitor cache_default "+laptop)
	check(t, s.says("laptop", "redis-cli -h redis3 ping", "PONG"))
	await(t, "the alias", func() error { return s.says("redis1", fmt.Sprintf(reach, "visitor"), "yes") })
	s.checkSharedNamespace(t)

	h.Run(t, "docker network disconnect cache_default "+laptop)
	await(t, "the names to go", func() error {
		return errors.Join(s.says("redis1", "getent hosts visitor || echo unknown", "unknown"), s.unknown("laptop", "redis3"))
	})
	s.checkDiscovery(t)
}

// startPanel starts the service panel if Docker has tried that before the printer, whose namespace it shares. Docker starts
// both at once after a boot, on any network, and does not try again.
func (s *site) startPanel(t *testing.T) {
	t.Helper()
	h, panel := s.hostOf("panel"), s.container("panel")
	if problem := h.Run(t, "docker inspect --format '{{.State.Error}}' "+panel); strings.Contains(problem, "of a non running container") {
		t.Logf("Docker has started the panel too early: %s", problem)
		h.Run(t, "docker start "+panel)
	}
}

func (s *site) reboot(t *testing.T) {
	for _, h := range s.hosts {
		check(t, h.Reboot())
		check(t, h.AwaitDocker())
	}
	s.startPanel(t)
	s.checkAll(t)
}

func (s *site) powerCut(t *testing.T) {
	proxy := s.address(t, "proxy", "front")
	for _, h := range s.hosts {
		check(t, h.PowerOff())
	}
	for _, h := range s.hosts {
		check(t, h.PowerOn())
	}
	for _, h := range s.hosts {
		check(t, h.AwaitDocker())
	}
	s.followProxy(t, proxy)
	s.startPanel(t)
	s.checkAll(t)
}

// down leaves nothing behind, and a project starts again afterwards.
func (s *site) down(t *testing.T) {
	for _, project := range append(projects(), "alerts") {
		s.remove(t, project)
	}
	for _, h := range s.hosts {
		if left := h.Run(t, "docker ps --all --quiet; docker network ls --quiet --filter label=com.docker.compose.project; ip -oneline link show type veth | grep -v eth0@ || true"); left != "" {
			t.Errorf("%s still has:\n%s", h.Name, left)
		}
	}
	s.up(t, "cache", "")
	s.formRedisCluster(t)
	s.checkRedis(t)
}
