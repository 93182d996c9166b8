package packaging

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/fdstore"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// TestStoredSocketsFit: the kernel starts no process with a longer variable (MAX_ARG_STRLEN, execve(2)), and
// so no daemon after one that has kept more sockets.
func TestStoredSocketsFit(t *testing.T) {
	const longest = 128 << 10
	unit, err := os.ReadFile("dnet.service")
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`(?m)^FileDescriptorStoreMax=(\d+)$`).FindSubmatch(unit)
	if found == nil {
		t.Fatal("systemd keeps no sockets")
	}
	most, err := strconv.Atoi(string(found[1]))
	if size := len("LISTEN_FDNAMES=") + most*(fdstore.NameLength+len(":")); err != nil || size > longest {
		t.Errorf("the names of %d sockets take %d bytes, want %d at most: %v", most, size, longest, err)
	}
}

// TestPackage builds the Debian package and looks at what is in it. As root, it installs and purges it in a scratch root.
func TestPackage(t *testing.T) {
	if _, err := exec.LookPath("dpkg-deb"); err != nil {
		t.Skip("there is no dpkg-deb, which comes with Debian only")
	}
	t.Setenv("DPKG_DEB_COMPRESSOR_TYPE", "none") // xz takes a minute
	out, err := exec.Command("make", "-C", "..", "--no-print-directory", "deb", "VERSION=0.0.1test").CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	built, err := filepath.Glob("../bin/libnetwork-dnet_0.0.1test_*.deb")
	if err != nil || len(built) != 1 {
		t.Fatalf("built %q: %v", built, err)
	}
	defer os.Remove(built[0]) //nolint:errcheck // it is the test's own
	out, err = exec.Command("dpkg-deb", "--contents", built[0]).CombinedOutput()
	if err != nil {
		t.Fatal(err)
	}
	for _, wanted := range []string{
		"./usr/bin/dnet\n", "./usr/bin/libnetwork-dnet -> dnet\n", "./usr/share/bash-completion/completions/dnet\n",
		"./usr/libexec/dnet/dnetd\n", "./usr/libexec/dnet/dnet-compose\n", "./usr/libexec/dnet/dnet-store\n", "./usr/libexec/dnet/dnet-wireguard\n", "./usr/libexec/dnet/dnet-relay\n",
		"./usr/bin/dnet-hook\n", "./usr/bin/libnetwork-setkey -> dnet-hook\n",
		"./lib/systemd/system/libnetwork-dnet.service -> dnet.service\n", "./lib/systemd/system/libnetwork-dnet.socket -> dnet.socket\n",
		"./lib/systemd/system/libnetwork-dnet-plugin.service -> dnet-plugin.service\n",
		"./lib/systemd/network/10-libnetwork-dnet.network\n", "./usr/lib/NetworkManager/conf.d/10-libnetwork-dnet.conf\n",
		"./usr/lib/cni/dnet-cni\n", "./usr/lib/cni/dnet-cni-client\n", "./usr/libexec/netavark/dnet\n", "./usr/share/doc/libnetwork-dnet/examples/10-dnet.conflist\n",
		"./usr/share/man/man8/libnetwork-dnet.8.gz -> dnet.8.gz\n", "./usr/share/doc/libnetwork-dnet/examples/libnetwork.toml\n",
	} {
		if !strings.Contains(string(out), wanted) {
			t.Errorf("%q is not in the package:\n%s", strings.TrimSpace(wanted), out)
		}
	}
	unit, err := os.ReadFile("dnet.service")
	if err != nil {
		t.Fatal(err)
	}
	started := regexp.MustCompile(`(?m)^ExecStart=(\S+)`).FindSubmatch(unit)
	if started == nil || !strings.Contains(string(out), " ."+string(started[1])+"\n") {
		t.Errorf("what the unit starts, %q, is not in the package:\n%s", started, out)
	}
	t.Run("Lifecycle", func(t *testing.T) {
		kerneltest.RequireRoot(t)
		lifecycle := exec.Command("unshare", "--mount", "--net", "--uts", "--pid", "--fork", "--kill-child", "sh", "testdata/lifecycle.sh", built[0], t.TempDir())
		if out, err := lifecycle.CombinedOutput(); err != nil {
			t.Errorf("%v:\n%s", err, out[max(0, len(out)-8000):])
		}
	})
}

// Versions rise with time, whatever the commits' hashes and the committers' time zones.
func TestVersions(t *testing.T) {
	if _, err := exec.LookPath("dpkg-deb"); err != nil {
		t.Skip("there is no dpkg-deb, which comes with Debian only")
	}
	const script = `
		mkdir "$1/scripts"; cp ../scripts/version "$1/scripts"; cd "$1"; git init --quiet
		export GIT_CONFIG_GLOBAL=/dev/null GIT_AUTHOR_NAME=a GIT_AUTHOR_EMAIL=a@example.com GIT_COMMITTER_NAME=a GIT_COMMITTER_EMAIL=a@example.com
		commit() { GIT_COMMITTER_DATE=$1 git commit --quiet --allow-empty --message x; }
		last=0.0.0+ffffffff
		rises() { now=$(scripts/version); dpkg --compare-versions "$now" gt "$last"; last=$now; }
		commit 2026-01-01T12:00:00+09:00; rises
		commit 2026-01-01T04:00:00+00:00; rises
		git tag v0.0.1-rc1; rises
		commit 2026-01-02T00:00:00+00:00; rises
		git tag v0.0.1; rises; [ "$last" = 0.0.1 ]
		commit 2026-01-03T00:00:00+00:00; rises`
	if out, err := exec.Command("sh", "-eux", "-c", script, "sh", t.TempDir()).CombinedOutput(); err != nil {
		t.Errorf("%v:\n%s", err, out)
	}
}
