package systemd

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/pages"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// inCheckout is the start of a script that runs in the host's copy of the tree. It puts the temporary directory on
// overlayfs, as in a container.
const inCheckout = "cd libnetwork; export PATH=/usr/local/bin:$PATH:/shared/GOROOT/bin\n" +
	"export GOMODCACHE=/shared/GOMODCACHE GOCACHE=/shared/GOCACHE GOPROXY=off TMPDIR=/var/tmp\n"

// TestFreshMachine runs the README's commands on a Debian 12 that has only systemd, Go, git and make.
func TestFreshMachine(t *testing.T) {
	h := newFreshHost(t)
	before := h.state(t)
	unchanged := func(t *testing.T) {
		if diff := cmp.Diff(before, h.state(t)); diff != "" {
			t.Errorf("the machine has changed (-before +after):\n%s", diff)
		}
	}
	stage(t, "make demo", func(t *testing.T) {
		h.build(t, "make demo")
		unchanged(t)
	})
	stage(t, "make test", func(t *testing.T) {
		h.build(t, "make test TIERS=test/docker") // this installs everything, and runs Docker
		unchanged(t)
	})
	stage(t, "upgrade and reboot", func(t *testing.T) {
		h.Run(t, "apt-get install -y --reinstall docker.io containerd etcd-server podman")
		unchanged(t)
		h.shutDown(t)
		h.boot(t)
		unchanged(t)
	})
	stage(t, "README", h.pasteReadme)
}

// newFreshHost boots a host with a copy of the tree. It borrows this machine's Go, modules and build cache.
func newFreshHost(t *testing.T) *host {
	base := os.Getenv("LIBNETWORK_FRESH_ROOT")
	if base == "" {
		t.Skip("needs LIBNETWORK_FRESH_ROOT=DIRECTORY, which make long ONLY=packages/fresh sets")
	}
	kerneltest.RequireRoot(t)
	testhost.NewLAN(t)
	h := newHost(t, base, 1, "docker") // another runtime would mask Docker's units
	// Do not put this in h.dir, because that directory is deleted with everything in it.
	shared, err := os.MkdirTemp("/run", "shared")
	check(t, err)
	check(t, os.Chmod(shared, 0o755))
	check(t, os.Symlink(shared, filepath.Join(h.dir, "shared")))
	for _, name := range []string{"GOROOT", "GOMODCACHE", "GOCACHE"} {
		source, err := exec.Command("go", "env", name).Output()
		check(t, err)
		check(t, os.Mkdir(filepath.Join(shared, name), 0o755))
		check(t, unix.Mount(strings.TrimSpace(string(source)), filepath.Join(shared, name), "", unix.MS_BIND, ""))
	}
	h.boot(t)
	copyTree := exec.Command("sh", "-ec", `mkdir "$0"; tar -c -C ../.. --exclude=./.git --exclude=./bin . | tar -x -C "$0"`, h.file("libnetwork"))
	if out, err := copyTree.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return h
}

func (h *host) boot(t *testing.T) {
	t.Helper()
	h.powerOn(t)
	h.Run(t, "systemctl is-system-running --wait || { systemctl --failed; false; }")
	h.Await(t, "networkctl status host0 | grep routable")
}

// build runs a script in the host's copy of the tree, with a timeout that is long enough to compile.
func (h *host) build(t *testing.T, script string) {
	t.Helper()
	out, err := h.tryWithin(30*time.Minute, inCheckout+script)
	check(t, err)
	t.Log(out)
}

// state describes the host's network configuration, and its running and enabled services. It reads the network from outside,
// because the host lacks the tools for that.
func (h *host) state(t *testing.T) []string {
	t.Helper()
	network := testhost.Run(t, filepath.Join("/proc", h.init, "ns/net"), "sh", "-ec", `
		ip -brief link | cut -d @ -f 1
		ip -4 route show table all
		ip rule
		nft list ruleset
		sysctl --all --pattern '^net.ipv[46]' 2>/dev/null | grep -v -e _key -e _secret`)
	services := h.Run(t, `
		systemctl list-units --type=service,socket,timer,path --state=running,listening,waiting,failed --plain --no-legend | cut -d ' ' -f 1
		find /etc/systemd -type l | sort
		find /etc/rc?.d -name 'S*' | sort
		sort -u /proc/[0-9]*/comm | grep -e dnet -e docker -e containerd -e etcd -e busybox -e tcpdump || true`)
	return strings.Split(network+services, "\n")
}

// pasteReadme pastes the installation from source and, without a pause, the first example of docs/guides/dnet-run.md.
// Then it runs the README's Go program beside the daemon.
func (h *host) pasteReadme(t *testing.T) {
	h.Run(t, "apt-get update; apt-get install -y --no-install-recommends curl python3")
	block := func(name, pattern string) string {
		page, err := os.ReadFile("../../" + name)
		check(t, err)
		match := regexp.MustCompile("(?s)```" + pattern + "```").FindSubmatch(page)
		if match == nil {
			t.Fatalf("%s has no block like %q", name, pattern)
		}
		return string(match[1])
	}
	example := pages.Read(t, "../../docs/guides/dnet-run.md", "Try it")[0]
	example.Text = inCheckout + block("docs/install.md", `\n(make install.*?)`) + example.Text
	typist := pages.Typist{Run: func(_, script string) (string, error) { return h.tryWithin(30*time.Minute, script) }}
	typist.Type(t, h.name, example)

	h.write(t, "main.go", []byte(block("README.md", `go\n(.*?)`)))
	h.build(t, `CGO_ENABLED=0 go build -trimpath -o /root/example /root/main.go
		dnet network create shop
		dnet run -d --network shop -p 127.0.0.1:8080:80 -- python3 -m http.server -d "$(mktemp -d)" 80
		systemd-run --unit example /root/example
		curl -sS --retry 10 --retry-all-errors http://127.0.0.1:8081/ http://127.0.0.1:8080/ | grep -c '<title>Directory listing' | grep -x 2
		systemctl kill --signal INT example
		while systemctl is-active --quiet example; do sleep 0.1; done
		if systemctl is-failed example; then journalctl -u example; false; fi
		curl -fsS -o /dev/null http://127.0.0.1:8080/`)
}
