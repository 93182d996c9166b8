package systemd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/test/fixture/testhost"
)

// limit bounds a command, and the wait for a condition.
const limit = 3 * time.Minute

// host is a machine with systemd. Its disk is an overlay on the base root, and survives a power cut.
type host struct {
	testhost.Console
	name, address string
	// runtime is "docker" or "podman".
	runtime           string
	base, dir, cgroup string
	// nspawn is nil while the host is off.
	nspawn *exec.Cmd
	// init is the PID of its systemd.
	init string
	// capture is the latest one that was started, or nil. It gets the host's commands and their output.
	capture atomic.Pointer[testhost.Capture]
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func await(t testing.TB, what string, condition func() error) {
	t.Helper()
	check(t, testhost.Await(limit, what, condition))
}

// ownCgroup returns the directory of this process's cgroup v2.
func ownCgroup(t testing.TB) string {
	t.Helper()
	text, err := os.ReadFile("/proc/self/cgroup")
	check(t, err)
	_, own, _ := strings.Cut("\n"+string(text), "\n0::")
	for _, mount := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/unified"} {
		var stat unix.Statfs_t
		if unix.Statfs(mount, &stat) == nil && stat.Type == unix.CGROUP2_SUPER_MAGIC {
			return filepath.Join(mount, strings.TrimSpace(own))
		}
	}
	t.Fatal("systemd needs cgroup v2, which is not mounted")
	return ""
}

// newHost prepares the disk of a host that has one runtime.
func newHost(t testing.TB, base string, number int, runtime string) *host {
	t.Helper()
	h := &host{name: fmt.Sprint("host", number), address: fmt.Sprint("192.0.2.", number), runtime: runtime, base: base}
	h.Console = testhost.Console{Try: h.try, Limit: limit}
	h.cgroup = filepath.Join(ownCgroup(t), fmt.Sprintf("libnetwork-test-%d-%s", os.Getpid(), h.name))
	h.dir = filepath.Join("/run", h.name) // a tmpfs of this process
	t.Cleanup(func() {
		defer os.RemoveAll(h.dir) //nolint:errcheck // it ends with the process
		if t.Failed() && h.nspawn != nil {
			out, _ := h.try("systemctl --failed; dnet ps; dnet doctor || true; journalctl -b -n 100 -u dnet -u docker -u nginx -u shop-network")
			t.Logf("%s:\n%s", h.name, out)
		}
		h.cutPower(t)
	})
	h.wipe(t)
	return h
}

// wipe gives the host, which must be off, the disk of a newly installed server.
func (h *host) wipe(t testing.TB) {
	t.Helper()
	check(t, os.RemoveAll(h.dir))
	for _, name := range []string{"work", "root", "outer", "docker", "containers", "containerd"} {
		check(t, os.MkdirAll(filepath.Join(h.dir, name), 0o755))
	}
	for name, text := range map[string]string{
		"hostname":                       h.name,
		"machine-id":                     fmt.Sprintf("%032s", strings.TrimPrefix(h.name, "host")),
		"hosts":                          "127.0.0.1 localhost " + h.name,
		"apt/apt.conf.d/90quiet":         `Dpkg::Use-Pty "false";`,
		"systemd/network/10-lan.network": "[Match]\nName=host0\n[Network]\nAddress=" + h.address + "/24\nGateway=" + testhost.Router,
		// These hosts may have no cgroup controllers, and cannot raise limits.
		"containers/containers.conf": "[containers]\npids_limit = 0\ndefault_ulimits = [\"nofile=1024:1024\", \"nproc=1024:1024\"]",
	} {
		path := filepath.Join(h.dir, "upper/etc", name)
		check(t, os.MkdirAll(filepath.Dir(path), 0o755))
		check(t, os.WriteFile(path, []byte(text+"\n"), 0o644))
	}
	if h.runtime != "docker" {
		check(t, os.MkdirAll(filepath.Join(h.dir, "upper/etc/systemd/system"), 0o755))
		for _, unit := range []string{"docker.service", "docker.socket", "containerd.service"} {
			check(t, os.Symlink("/dev/null", filepath.Join(h.dir, "upper/etc/systemd/system", unit)))
		}
	}
}

// start starts a process in a cgroup.
func start(cmd *exec.Cmd, cgroup string, cloneFlags uintptr) error {
	if err := os.Mkdir(cgroup, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	dir, err := os.Open(cgroup)
	if err != nil {
		return err
	}
	defer dir.Close() //nolint:errcheck // read only
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "DEBIAN_FRONTEND=noninteractive"}
	cmd.SysProcAttr = &syscall.SysProcAttr{UseCgroupFD: true, CgroupFD: int(dir.Fd()), Cloneflags: cloneFlags, Pdeathsig: syscall.SIGKILL}
	return cmd.Start()
}

// powerOn returns once the host's systemd accepts commands.
func (h *host) powerOn(t testing.TB) {
	t.Helper()
	console, err := os.Create(filepath.Join(h.dir, "console"))
	check(t, err)
	defer console.Close() //nolint:errcheck // the host has its own copy
	cmd := exec.Command("sh", "-eu", "testdata/boot.sh", h.base, h.dir, h.name)
	cmd.Stdout, cmd.Stderr = console, console
	check(t, start(cmd, h.cgroup, unix.CLONE_NEWPID|unix.CLONE_NEWNS|unix.CLONE_NEWCGROUP|unix.CLONE_NEWIPC|unix.CLONE_NEWUTS))
	h.nspawn = cmd
	await(t, "the systemd of "+h.name, func() error {
		pids, err := os.ReadFile(filepath.Join(h.cgroup, "payload/init.scope/cgroup.procs"))
		if fields := strings.Fields(string(pids)); len(fields) != 1 {
			out, _ := os.ReadFile(console.Name())
			return fmt.Errorf("init.scope has %q (%w); the console says:\n%s", pids, err, out)
		}
		h.init = strings.TrimSpace(string(pids))
		_, err = h.try("systemctl is-active basic.target")
		return err
	})
}

// cutPower unplugs the host first, so that its peers see no connection close. Unlike a real power cut, it loses no writes.
func (h *host) cutPower(t testing.TB) {
	t.Helper()
	if h.nspawn == nil {
		return
	}
	testhost.Unplug("vb-" + h.name)
	check(t, h.nspawn.Process.Kill())
	_ = h.nspawn.Wait() // killed
	h.nspawn, h.init = nil, ""
	check(t, testhost.RemoveCgroupTrees(limit, h.cgroup))
}

// shutDown stops the host as its operator would.
func (h *host) shutDown(t testing.TB) {
	t.Helper()
	_, _ = h.try("systemctl --no-block poweroff") // that may end the shell
	await(t, "the shutdown of "+h.name, func() error {
		if _, err := os.Stat(filepath.Join("/proc", h.init, "root")); err == nil {
			return errors.New("its systemd runs")
		}
		return nil
	})
	h.cutPower(t)
}

// shell returns a root shell of the host, for enter.
func (h *host) shell(ctx context.Context) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "nsenter", "--all", "--target", h.init, "bash", "-e", "-o", "pipefail")
	cmd.WaitDelay = time.Second
	return cmd
}

func (h *host) enter(shell *exec.Cmd) error {
	return start(shell, filepath.Join(h.cgroup, "payload/login"), 0)
}

// try runs a script in root's home directory, and returns what it prints.
func (h *host) try(script string) (string, error) { return h.tryWithin(limit, script) }

func (h *host) tryWithin(limit time.Duration, script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	var out strings.Builder
	shell := h.shell(ctx)
	var output io.Writer = &out
	if capture := h.capture.Load(); capture != nil {
		capture.Notef("%s$ %s", h.name, script)
		output = io.MultiWriter(&out, capture)
	}
	shell.Stdin, shell.Stdout, shell.Stderr = strings.NewReader("cd; {\n"+script+"\n} </dev/null"), output, output
	err := h.enter(shell)
	if err == nil {
		err = shell.Wait()
	}
	if err != nil {
		err = fmt.Errorf("%s: %s: %w\n%s", h.name, script, err, &out)
	}
	return strings.TrimSpace(out.String()), err
}

// file returns the path at which the test finds a file of the host. A relative path starts at root's home directory.
func (h *host) file(path string) string {
	if !filepath.IsAbs(path) {
		path = filepath.Join("/root", path)
	}
	return filepath.Join("/proc", h.init, "root", path)
}

// write creates a file.
func (h *host) write(t testing.TB, path string, content []byte) {
	t.Helper()
	check(t, os.WriteFile(h.file(path), content, 0o644))
}
