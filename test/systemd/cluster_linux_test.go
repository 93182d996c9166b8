package systemd

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/pages"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

// cluster is the three hosts of the guide.
type cluster struct {
	hosts  []*host
	typist pages.Typist
	// sshFiles has the hosts' keys and settings, once installSSH has run.
	sshFiles map[string]string
}

// newLAN creates the bridge of the hosts, and returns their base root.
func newLAN(t testing.TB) string {
	t.Helper()
	base := os.Getenv("LIBNETWORK_SYSTEMD_ROOT")
	if base == "" {
		t.Skip("needs LIBNETWORK_SYSTEMD_ROOT=DIRECTORY, which make long sets")
	}
	kerneltest.RequireRoot(t)
	testhost.NewLAN(t)
	return base
}

// newCluster boots hosts that have the images, and in root's home directory the package that a variable names.
func newCluster(t testing.TB, variable string, runtimes ...string) *cluster {
	t.Helper()
	return bootCluster(t, newLAN(t), variable, runtimes...)
}

// bootCluster is like newCluster, but uses an existing LAN and the given base root file system.
func bootCluster(t testing.TB, base, variable string, runtimes ...string) *cluster {
	t.Helper()
	c := &cluster{}
	c.typist.Run = func(name, script string) (string, error) { return c.host(name).try(script) }
	testhost.Reserve(t, len(runtimes))
	for i, runtime := range runtimes {
		h := newHost(t, base, i+1, runtime)
		c.hosts = append(c.hosts, h)
		h.powerOn(t)
	}
	for _, h := range c.hosts {
		h.Run(t, "systemctl is-system-running --wait || { systemctl --failed; false; }")
		h.download(t, variable)
		h.pullNginx(t)
		if h.runtime == "docker" {
			h.pull(t, "redis", `CMD ["redis-server", "--protected-mode", "no"]`, "SIGTERM")
		}
	}
	return c
}

// host returns the host of a name such as "host2".
func (c *cluster) host(name string) *host { return c.hosts[name[len("host")]-'1'] }

// download replaces the package in root's home directory with the one that a variable names.
func (h *host) download(t testing.TB, variable string) {
	t.Helper()
	content, err := os.ReadFile(os.Getenv(variable))
	if err != nil {
		t.Fatalf("%s must name a deb; see scripts/long-part: %v", variable, err)
	}
	h.write(t, "libnetwork-dnet_test.deb", content)
}

// pull stands in for a registry. Each call makes a new version of the image.
func (h *host) pull(t testing.TB, image, command, stopSignal string, more ...string) {
	t.Helper()
	command = strings.Join(append(more, command), "' --change '")
	h.Run(t, fmt.Sprintf("date +%%s%%N >/images/%[1]s/version; tar -c -C /images/%[1]s . | %s import --change '%s' --change 'STOPSIGNAL %s' --change 'ENV PATH=/bin' - %[1]s",
		image, h.runtime, command, stopSignal))
}

// downloadSize is the size of nginx's /download, which it sends in about two seconds.
const downloadSize = 300 << 10

// pullNginx makes an image that, like the official one, stops gracefully. It answers with its host name.
func (h *host) pullNginx(t testing.TB) {
	t.Helper()
	h.write(t, "/images/nginx/download", make([]byte, downloadSize))
	h.write(t, "/images/nginx/etc/nginx/nginx.conf", []byte(`daemon off; events {} http { access_log off; keepalive_requests 1000000; server { listen 80;
		location / { return 200 "$hostname\n"; } location = /download { root /; limit_rate 100k; } } }`))
	h.pull(t, "nginx", `CMD ["nginx"]`, "SIGQUIT", "EXPOSE 80")
}

// inNginx returns the command that runs a program in the host's nginx container.
func (h *host) inNginx(program string) string {
	if h.runtime == "docker" {
		return "docker exec -i shop-nginx-1 " + program
	}
	return "podman exec -i systemd-nginx " + program
}

// backends returns the host names of the hosts' nginx containers, which they answer requests with.
func backends(t testing.TB, hosts ...*host) (names []string) {
	t.Helper()
	for _, h := range hosts {
		await(t, "nginx on "+h.name, func() error {
			name, err := h.try(h.inNginx("hostname"))
			if err == nil {
				names = append(names, name)
			}
			return err
		})
	}
	return slices.Sorted(slices.Values(names))
}

// get sends one request to the host's published port, and returns the backend's name.
func (h *host) get() (string, error) { return testhost.Get(h.address, 8080) }

// balanced checks that the answers come from all these backends and no others.
func balanced(answers, want []string) error {
	counts := make(map[string]int)
	for _, name := range answers {
		counts[name]++
	}
	if !slices.Equal(slices.Sorted(maps.Keys(counts)), want) {
		return fmt.Errorf("the answers are %v, want some from each of %v", counts, want)
	}
	return nil
}

// awaitPublished waits until the port of each of the hosts balances over their backends, with no failure in 30 requests.
func awaitPublished(t testing.TB, hosts ...*host) {
	t.Helper()
	want := backends(t, hosts...)
	for _, h := range hosts {
		await(t, "port 8080 of "+h.name, func() error {
			var answers []string
			for range 30 {
				name, err := h.get()
				if err != nil {
					return err
				}
				answers = append(answers, name)
			}
			return balanced(answers, want)
		})
	}
}

// awaitApplication waits until the published port, the VIP of web and the VIP of db work on every host.
func (c *cluster) awaitApplication(t testing.TB) {
	t.Helper()
	awaitPublished(t, c.hosts...)
	want := backends(t, c.hosts...)
	for _, h := range c.hosts {
		await(t, "the service web on "+h.name, func() error {
			out, err := h.try(h.inNginx(`sh -ec 'for i in $(seq 30); do timeout 10 wget -q -O - http://web/; done'`))
			if err != nil {
				return err
			}
			return balanced(strings.Fields(out), want)
		})
		h.Await(t, h.inNginx(`sh -c 'printf "PING\r\nQUIT\r\n" | timeout 10 nc db 6379'`)+" | grep PONG")
	}
}

// checkPolicy checks on every host that a container without the label reaches nginx, but not redis.
func (c *cluster) checkPolicy(t testing.TB) {
	t.Helper()
	for _, h := range c.hosts {
		network := map[string]string{"docker": "shop_default", "podman": "shop"}[h.runtime]
		out := h.Run(t, h.runtime+" run --rm --network "+network+
			` nginx sh -c 'until wget -q -O /dev/null http://web/; do sleep 0.2; done; printf "PING\r\nQUIT\r\n" | nc -w 2 db 6379 || true'`)
		if !strings.Contains(out, "timed out") {
			t.Errorf("%s: a container without the label gets this from redis: %q", h.name, out)
		}
	}
}

// awaitMembers waits until there are enough etcd members for the cluster to survive the loss of a host.
func (c *cluster) awaitMembers(t testing.TB) {
	t.Helper()
	c.hosts[0].Await(t, `dnet doctor | tee /run/doctor; grep -q '3 of 3 etcd members' /run/doctor`)
}

// awaitHealthy wants no failed unit, three etcd members, no stale backend, and no warning but that the hosts have no DNS server.
func (c *cluster) awaitHealthy(t testing.TB) {
	t.Helper()
	for _, h := range c.hosts {
		h.Run(t, "systemctl is-system-running --wait || { systemctl --failed; false; }")
		h.Await(t, `dnet doctor | tee /run/doctor; grep -q '3 of 3 etcd members' /run/doctor; [ -z "$(grep ^warning /run/doctor | grep -v resolv-conf)" ]`)
		h.Await(t, `dnet service ls --balanced | tee /run/services; [ "$(awk 'NR > 1 {print $1, $4}' /run/services | xargs)" = "db 1/1 web 3/3" ]`)
	}
}
