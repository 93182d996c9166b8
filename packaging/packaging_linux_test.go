package packaging

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/dns/fdstore"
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

// The daemon hands its floating addresses over when it stops, which needs the host's links.
func TestUnitStopsBeforeNetwork(t *testing.T) {
	unit, err := os.ReadFile("dnet.service")
	if err != nil || !regexp.MustCompile(`(?m)^After=(.* )?network\.target\b`).Match(unit) {
		t.Errorf("the unit is not ordered after network.target: %v", err)
	}
}

// TestPackage builds all formats and checks their contents. As root, it installs, upgrades and removes the packages in a scratch root.
func TestPackage(t *testing.T) {
	if _, err := exec.LookPath("dpkg-deb"); err != nil {
		t.Skip("there is no dpkg-deb, which comes with Debian only")
	}
	const version = "1.0.1~git1.test"
	dir := t.TempDir()
	output(t, makeWithoutGNU(t, "packages", "ARCHITECTURES="+runtime.GOARCH, "SYSTEMS=linux", "COMPRESSION=none", "VERSION="+version, "OUT="+dir))
	built := func(pattern string) string {
		found, err := filepath.Glob(filepath.Join(dir, pattern))
		if err != nil || len(found) != 1 {
			t.Fatalf("%s matches %q: %v", pattern, found, err)
		}
		return found[0]
	}
	top := "dnet-" + version + "-linux-" + runtime.GOARCH
	deb, rpm, tarball := built("libnetwork-dnet_"+version+"_*.deb"), built("libnetwork-dnet-"+version+"-1.*.rpm"), built(top+".tar")

	t.Run("deb", func(t *testing.T) {
		wantFiles(t, output(t, exec.Command("dpkg-deb", "--contents", deb)), " .", append(common(t),
			"/usr/bin/libnetwork-dnet -> dnet", "/usr/share/man/man8/libnetwork-dnet.8.gz -> dnet.8.gz",
			"/lib/systemd/system/libnetwork-dnet.service -> dnet.service", "/lib/systemd/system/libnetwork-dnet.socket -> dnet.socket",
			"/lib/systemd/system/libnetwork-dnet-plugin.service -> dnet-plugin.service",
			"/lib/systemd/network/10-libnetwork-dnet.network", "/usr/share/zsh/vendor-completions/_dnet"))
		if got := output(t, exec.Command("dpkg-deb", "--show", "--showformat=${Version} ${Recommends}", deb)); got != version+" nftables" {
			t.Errorf("the version and recommendations are %q", got)
		}
		unpacked := t.TempDir()
		output(t, exec.Command("dpkg-deb", "--extract", deb, unpacked))
		wantLicenses(t, unpacked)
		lifecycle(t, deb)
	})
	t.Run("rpm", func(t *testing.T) {
		kerneltest.RequireRoot(t)
		wantFiles(t, output(t, exec.Command("rpm", "--dbpath", t.TempDir(), "--query", "--list", "--verbose", "--package", rpm)), " ", append(common(t),
			"/usr/lib/systemd/system/dnet.service", "/usr/lib/systemd/system/dnet.socket", "/usr/lib/systemd/system/dnet-plugin.service",
			"/usr/lib/systemd/system/dnet-shutdown.service",
			"/usr/lib/systemd/network/10-libnetwork-dnet.network", "/usr/share/zsh/site-functions/_dnet"))
		for tag, file := range map[string]string{"POSTIN": "postinstall", "PREUN": "rpm/preun", "POSTUN": "rpm/postun"} {
			got := output(t, exec.Command("rpm", "--dbpath", t.TempDir(), "--query", "--queryformat", "%{"+tag+"}", "--package", rpm))
			if want, err := os.ReadFile(file); err != nil || got != string(want) {
				t.Errorf("the scriptlet %s is not %s (%v):\n%s", tag, file, err, got)
			}
		}
		t.Run("Lifecycle", func(t *testing.T) {
			kerneltest.NeedLong(t)
			lifecycle(t, rpm)
		})
	})
	t.Run("tar", func(t *testing.T) {
		wantFiles(t, output(t, exec.Command("tar", "-tvf", tarball)), " "+top+"/", []string{
			"dnet", "dnetd", "dnet-store", "dnet-cni", "dnet-netavark", "teardown", "README.md", "LICENSE", "THIRD-PARTY-LICENSES",
			"completions/_dnet", "man/dnet.8.gz", "systemd/dnet.socket", "systemd/dnet-shutdown.service",
		})
		const install = `cd "$1"; tar -xf "$0"; DESTDIR=$1/root ./dnet-*/install; cd root/usr/local
			bin/dnet --version | grep -Fw "$(cat "$1"/dnet-*/VERSION)"; test -x bin/dnetd; cat lib/systemd/system/dnet.service`
		if unit := output(t, exec.Command("sh", "-ec", install, tarball, t.TempDir())); !strings.Contains(unit, "\nExecStart=/usr/local/bin/dnetd\n") {
			t.Errorf("the unit does not start /usr/local/bin/dnetd:\n%s", unit)
		}
	})
	t.Run("client", func(t *testing.T) {
		client := "dnet-client_" + version + "_linux_" + runtime.GOARCH
		wantFiles(t, output(t, exec.Command("tar", "-xvvf", built(client+".tar"), "-C", dir)), " "+client+"/",
			[]string{"dnet", "dnet-compose", "LICENSE", "THIRD-PARTY-LICENSES"})

		// The programs in OUT are up to date, so this links nothing.
		home := t.TempDir()
		out := output(t, makeWithoutGNU(t, "install-client", "VERSION="+version, "OUT="+filepath.Join(dir, client), "BINDIR="+home+"/bin"))
		if !strings.Contains(out, `export PATH="`+home+`/bin:$PATH"`) {
			t.Errorf("make does not say how to use the client:\n%s", out)
		}

		// Only dnet-compose can refuse a project.
		refusal, _ := exec.Command(home+"/bin/dnet", "compose", "--file", home+"/none.yaml", "up").CombinedOutput()
		if !strings.Contains(string(refusal), "none.yaml") {
			t.Errorf("the installed client does not read projects:\n%s", refusal)
		}
	})
}

// makeWithoutGNU returns a command that runs make with tools that refuse GNU's options, as those of macOS do.
func makeWithoutGNU(t *testing.T, arguments ...string) *exec.Cmd {
	t.Helper()
	tool, err := filepath.Abs("testdata/bsd/tool")
	if err != nil {
		t.Fatal(err)
	}

	tools := t.TempDir()
	for name := range strings.FieldsSeq("cp date install ln mv realpath sed tar touch") {
		if err := os.Symlink(tool, filepath.Join(tools, name)); err != nil {
			t.Fatal(err)
		}
	}

	cmd := exec.Command("make", append([]string{"-C", "..", "--no-print-directory"}, arguments...)...)
	cmd.Env = append(os.Environ(), "PATH="+tools+":"+os.Getenv("PATH"))
	return cmd
}

// common returns the files of both the deb and the rpm, including the program that the unit starts.
func common(t *testing.T) []string {
	t.Helper()
	unit, err := os.ReadFile("dnet.service")
	started := regexp.MustCompile(`(?m)^ExecStart=(\S+)`).FindSubmatch(unit)
	if started == nil {
		t.Fatalf("the unit starts nothing: %v", err)
	}
	return []string{
		string(started[1]), "/usr/bin/dnet", "/usr/bin/dnet-hook", "/usr/bin/libnetwork-setkey -> dnet-hook",
		"/usr/libexec/dnet/dnet-compose", "/usr/libexec/dnet/dnet-store", "/usr/libexec/dnet/dnet-wireguard", "/usr/libexec/dnet/dnet-relay",
		"/usr/lib/cni/dnet-cni", "/usr/lib/cni/dnet-cni-client", "/usr/libexec/netavark/dnet", "/usr/lib/NetworkManager/conf.d/10-libnetwork-dnet.conf",
		"/usr/share/man/man8/dnet.8.gz", "/usr/share/bash-completion/completions/dnet", "/usr/share/fish/vendor_completions.d/dnet.fish",
		"/usr/share/doc/libnetwork-dnet/examples/10-dnet.conflist", "/usr/share/doc/libnetwork-dnet/examples/libnetwork.toml",
		"/usr/share/doc/libnetwork-dnet/copyright", "/usr/share/doc/libnetwork-dnet/THIRD-PARTY-LICENSES", "/usr/share/man/man8/dnet-hook.8.gz",
	}
}

// wantFiles checks a listing in the style of ls -l, whose paths start with prefix.
func wantFiles(t *testing.T, listing, prefix string, files []string) {
	t.Helper()
	for _, file := range files {
		if !strings.Contains(listing, prefix+file+"\n") {
			t.Errorf("%s is missing", file)
		}
	}
	allowed := regexp.MustCompile(`^(l\S+|[-d]rwxr-xr-x|-rw-r--r--) +(\d+ )?root[ /]+root `)
	for line := range strings.Lines(listing) {
		if !allowed.MatchString(line) {
			t.Errorf("wrong mode or owner: %s", line)
		}
	}
}

func lifecycle(t *testing.T, file string) {
	t.Helper()
	kerneltest.RequireRoot(t)
	script := exec.Command("unshare", "--mount", "--net", "--uts", "--pid", "--fork", "--kill-child", "sh", "testdata/scratch.sh", file, t.TempDir())
	if out, err := script.CombinedOutput(); err != nil {
		t.Errorf("%v:\n%s", err, out[max(0, len(out)-8000):])
	}
}

func output(t *testing.T, c *exec.Cmd) string {
	t.Helper()
	var stderr strings.Builder
	c.Stderr = &stderr
	out, err := c.Output()
	if err != nil {
		t.Fatalf("%s: %v:\n%s%s", c, err, out, &stderr)
	}
	return string(out)
}

// Versions rise with time, whatever the commits' hashes and the committers' time zones, and need no tag.
func TestVersions(t *testing.T) {
	if _, err := exec.LookPath("dpkg-deb"); err != nil {
		t.Skip("there is no dpkg-deb, which comes with Debian only")
	}
	const script = `
		mkdir -p "$1/scripts" "$1/cmd/internal/version"; cp ../scripts/version "$1/scripts"; cd "$1"
		export GIT_CONFIG_GLOBAL=/dev/null GIT_AUTHOR_NAME=a GIT_AUTHOR_EMAIL=a@example.com GIT_COMMITTER_NAME=a GIT_COMMITTER_EMAIL=a@example.com
		number() { echo "const Number = \"$1\"" >cmd/internal/version/version.go; }
		commit() { git add .; GIT_COMMITTER_DATE=$1 git commit --quiet --allow-empty --message x; }
		last=0.4.0
		rises() { now=$(scripts/version); dpkg --compare-versions "$now" gt "$last"; last=$now; }
		number 0.5.0; rises; [ "$last" = 0.5.0~dev ]
		git init --quiet
		commit 2026-01-01T12:00:00+09:00; rises
		commit 2026-01-01T04:00:00+00:00; rises
		[ "$(scripts/version --number)" = 0.5.0 ]
		git tag v0.5.0; rises; [ "$last" = 0.5.0 ]
		number 0.6.0; commit 2026-01-03T00:00:00+00:00; rises`
	if out, err := exec.Command("sh", "-eux", "-c", script, "sh", t.TempDir()).CombinedOutput(); err != nil {
		t.Errorf("%v:\n%s", err, out)
	}
}
