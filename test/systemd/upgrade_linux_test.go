package systemd

import (
	"errors"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	records "github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

const (
	upgradePage = "docs/operations/upgrade.md"
	// previousRelease is the version of the package in LIBNETWORK_PREVIOUS_DEB.
	previousRelease = "0.11.0"
	recordCopy      = "/var/lib/libnetwork/record-copies/" + previousRelease + ".db"
)

// TestUpgrade starts the guide's application on the previous release. Under load, it then follows the upgrade page: up to
// this release, back, and up again. The same connections must stay open throughout.
func TestUpgrade(t *testing.T) {
	c := &upgrades{cluster: newCluster(t, "LIBNETWORK_PREVIOUS_DEB", "docker", "docker", "podman")}
	publish := c.useRepository(t, "LIBNETWORK_PREVIOUS_DEB")
	before := c.traces(t)
	c.installPrevious(t)
	stage(t, "under load", func(t *testing.T) {
		c.connectAll(t)
		c.restrict(t)
		layouts := c.layouts(t)
		publish("LIBNETWORK_DEB")
		t.Run("up", func(t *testing.T) { c.upgrade(t, "made-before-the-upgrade") })
		t.Run("back", func(t *testing.T) { c.rollBack(t, layouts) })
		for _, h := range c.hosts {
			h.Run(t, "apt upgrade -y | grep 'Not Upgrading: 1'; apt-mark unhold libnetwork-dnet")
		}
		t.Run("up again", func(t *testing.T) { c.upgrade(t, "made-after-the-rollback") })
		c.hosts[2].Run(t, "dnet stop cache1")
	})
	stage(t, "power cut", c.bootTogether)
	stage(t, "purge", func(t *testing.T) { c.purge(t, before) })
}

// installPrevious is install with the Compose file of the previous release's guide. That release takes the option
// enable_ipv4 literally, and would give the network no IPv4 subnet.
func (c *upgrades) installPrevious(t *testing.T) {
	for _, heading := range []string{"Install", "Connect Docker", "Create the cluster"} {
		c.follow(t, heading)
	}

	for _, step := range section(t, "Start the application") {
		step.Text = strings.Replace(step.Text, `, com.docker.network.enable_ipv4: "false"`, "", 1)
		for _, h := range c.hosts {
			c.typeOn(t, h, step)
		}
	}
}

const repository = "http://" + testhost.Router + ":8000"

// serveRepository serves an apt repository. The returned function adds a package, whose path it reads from the named
// environment variable.
func serveRepository(t *testing.T) (publish func(variable string)) {
	dir := t.TempDir()
	t.Setenv("GNUPGHOME", t.TempDir())
	t.Setenv("SIGNING_KEY", "test@example.invalid")
	t.Cleanup(func() { output(t, exec.Command("gpgconf", "--kill", "gpg-agent")) })
	output(t, exec.Command("gpg", "--batch", "--passphrase", "", "--quick-generate-key", os.Getenv("SIGNING_KEY"), "ed25519", "sign", "never"))
	listener, err := net.Listen("tcp", strings.TrimPrefix(repository, "http://"))
	check(t, err)
	t.Cleanup(func() { check(t, listener.Close()) })
	go http.Serve(listener, http.FileServer(http.Dir(dir))) //nolint:errcheck // it ends with its listener
	return func(variable string) {
		output(t, exec.Command("sh", "../../scripts/apt-repository", dir, os.Getenv(variable)))
	}
}

// useRepository gives the hosts an apt repository with the package that a variable names. The function that it returns adds another.
func (c *cluster) useRepository(t *testing.T, variable string) (publish func(variable string)) {
	publish = serveRepository(t)
	publish(variable)
	for _, h := range c.hosts {
		h.Run(t, `curl -fsS -o /etc/apt/keyrings/dnet.asc `+repository+`/dnet.asc
			echo "deb [signed-by=/etc/apt/keyrings/dnet.asc] `+repository+` stable main" >/etc/apt/sources.list.d/dnet.list`)
	}
	return publish
}

// versionOf returns the version of the package that a variable names.
func versionOf(t *testing.T, variable string) string {
	return output(t, exec.Command("dpkg-deb", "--field", os.Getenv(variable), "Version"))
}

// changeRelease types a section of the page on a host, which must leave it healthy, and with the package that a variable names.
func (c *cluster) changeRelease(t *testing.T, h *host, heading, variable string) {
	version := versionOf(t, variable)
	for _, step := range (lesson{upgradePage, []string{heading}}).steps(t) {
		step.Text = strings.ReplaceAll(step.Text, "="+previousRelease, "="+version) // the package may be a build of any commit
		c.typeOn(t, h, step)
	}
	h.requireDaemon(t, variable)
	h.Await(t, `dnet doctor | tee /run/doctor; grep -q '3 of 3 etcd members' /run/doctor; [ -z "$(grep ^warning /run/doctor | grep -v resolv-conf)" ]`)
	// Only the supervisors of dnet run may be old.
	h.Run(t, `[ -z "$(ls -l /proc/[0-9]*/exe 2>/dev/null | grep '/usr/libexec/dnet/.*(deleted)')" ]`)
}

func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}

// upgrades is a cluster with running clients, for testing upgrades.
type upgrades struct {
	*cluster
	connections []*connection
	toNginx     []way
}

func (c *upgrades) connectAll(t *testing.T) {
	c.awaitMembers(t)
	ways := c.ways(t)
	c.toNginx = []way{ways[0], ways[3]} // the port of host1 and the VIP on host2, which both lead to all hosts
	c.hosts[2].Run(t, `dnet run -d --network shop --name cache1 --service cache --publish-service 6380:6379 -- redis-server --protected-mode no`)
	for _, h := range c.hosts {
		c.connections = append(c.connections, h.connect(t, "redis"), h.connect(t, "cache"), h.connectFromOutside(t, "6380"))
	}
	c.awaitApplication(t)
}

// change calls changeRelease for one host after the other, under load.
func (c *upgrades) change(t *testing.T, heading, variable string) {
	l, stopLookups := c.startLoad(t, c.toNginx), c.startLookups(t)
	for _, h := range c.hosts {
		c.changeRelease(t, h, heading, variable)
		for _, conn := range c.connections {
			conn.awaitAnswer(t)
		}
	}
	l.stop()
	var stall int64
	for _, conn := range c.connections {
		stall = max(stall, conn.slowest.Swap(0))
	}
	t.Logf("%d downloads; %d of %d new connections were refused; the longest stall was %v", l.loaded, len(l.refused), l.connections, time.Duration(stall))
	if err := errors.Join(append(l.broken, stopLookups())...); err != nil || l.loaded == 0 || len(l.refused) > 0 {
		t.Errorf("want downloads, and no refusal or failure: %v", err)
	}
	c.awaitApplication(t)
}

// upgrade upgrades the hosts to this release. It checks that the copy of the records includes a network that the previous
// release has just created.
func (c *upgrades) upgrade(t *testing.T, network string) {
	h := c.hosts[0]
	h.Run(t, "dnet network create "+network)
	c.change(t, "Upgrade", "LIBNETWORK_DEB")
	c.checkPolicy(t)
	h.Run(t, "grep -q "+network+" "+recordCopy+"; dnet network rm "+network)
	if got := h.Run(t, "dnet cluster ls | awk 'NR > 1 {print $NF}' | uniq"); got != records.Release {
		t.Errorf("the hosts' releases are %q", got)
	}
}

// layouts names the nftables objects and eBPF filters of each host, and of its nginx container.
func (c *upgrades) layouts(t *testing.T) (out []string) {
	for _, h := range c.hosts {
		names := h.Run(t, `for pid in 1 $(pgrep --oldest --exact nginx); do
				nsenter --target $pid --net nft --terse list ruleset 2>/dev/null |
					awk '$1 == "table" {table = $2 " " $3} table ~ /libnetwork/ && $1 ~ /^(chain|set|map)$/ {print table, $1, $2}'
			done
			for link in $(ls /sys/class/net); do tc filter show dev $link ingress; tc filter show dev $link egress; done | grep -o 'libnetwork[^ ]*' | sort -u`)
		for name := range strings.SplitSeq(names, "\n") {
			out = append(out, h.name+": "+name)
		}
	}
	return out
}

// rollBack downgrades the hosts to the previous release, which must adopt or delete everything that this release has put
// into the kernel.
func (c *upgrades) rollBack(t *testing.T, layouts []string) {
	c.change(t, "Roll back", "LIBNETWORK_PREVIOUS_DEB")
	c.checkPolicy(t)
	expected := func(name string) bool { return slices.Contains(layouts, name) }
	if left := slices.DeleteFunc(c.layouts(t), expected); len(left) > 0 {
		t.Errorf("the previous release did not have these before:\n%s", strings.Join(left, "\n"))
	}
}
