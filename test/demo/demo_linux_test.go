package demo

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// demo is a run of the script, in a process group of its own, as in a terminal.
type demo struct {
	*exec.Cmd
	keyboard io.Writer
	log      kerneltest.Log
	ended    chan error
}

// runtimes returns the environment variables that give the paths of Docker and Compose. It omits a program that has not been
// downloaded.
func runtimes() (env []string) {
	for _, name := range []string{"docker", "compose"} {
		if dir, err := exec.Command("../../scripts/install-runtime", "--cached", name).Output(); err == nil {
			env = append(env, "LIBNETWORK_"+strings.ToUpper(name)+"="+strings.TrimSpace(string(dir)))
		}
	}
	return env
}

// needRuntimes skips the test if Docker or Compose is missing. make test allows that only if they could not be downloaded.
func needRuntimes(t *testing.T) {
	t.Helper()
	if len(runtimes()) != 2 {
		t.Skip("needs Docker 28 or later, and LIBNETWORK_COMPOSE=$(scripts/install-runtime compose)")
	}
}

// buildPrograms returns the directory of the programs that the demo runs.
func buildPrograms(t *testing.T) string {
	t.Helper()
	binaries.Dir(t, "confine")

	return binaries.Dir(t)
}

// start starts the demo, and checks at the end of the test that it has left nothing behind.
func start(t *testing.T, programs string, env ...string) *demo {
	t.Helper()
	testhost.Reserve(t, 3)
	temporary := t.TempDir()
	before := traces(t, temporary)
	d := &demo{Cmd: exec.Command("../../scripts/demo", programs), ended: make(chan error, 1)}
	d.Env = slices.Concat([]string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + temporary, "HOME=" + t.TempDir()}, runtimes(), env)
	d.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	d.Stdout, d.Stderr = &d.log, &d.log
	var err error
	d.keyboard, err = d.StdinPipe()
	check(t, err)
	check(t, d.Start())
	go func() {
		d.ended <- d.Wait()
		close(d.ended)
	}()
	t.Cleanup(func() {
		_ = d.Process.Kill() // it has ended, unless the test has failed
		<-d.ended            //nolint:errcheck // it was killed
		if after := traces(t, temporary); after != before {
			t.Errorf("the machine has\n%s\nand had before\n%s", after, before)
		}
		if left := d.cgroups(t); len(left) > 0 {
			t.Errorf("the cgroups %s are left", left)
		}
		if t.Failed() {
			t.Log(d.log.String())
		}
	})
	return d
}

// traces lists the state that the demo could leave behind on its machine, which here is the test's namespaces.
func traces(t *testing.T, temporary string) string {
	t.Helper()
	out, err := exec.Command("sh", "-ec", `ip address; nft list ruleset; cat /proc/mounts /proc/sys/kernel/hostname; find /run /var/lib "$0"`, temporary).CombinedOutput()
	check(t, err)
	return string(out)
}

// cgroups lists the parent cgroups of the demo's containers. No namespace isolates them, so they could be left behind on the
// real machine.
func (d *demo) cgroups(t *testing.T) (all []string) {
	t.Helper()
	for _, hierarchy := range []string{"", "*/"} {
		found, err := filepath.Glob(fmt.Sprint("/sys/fs/cgroup/", hierarchy, "libnetwork-demo-", d.Process.Pid))
		check(t, err)
		all = append(all, found...)
	}
	return all
}

// await waits until the demo has printed a text.
func (d *demo) await(t *testing.T, text string) {
	t.Helper()
	for range kerneltest.Poll(10 * kerneltest.Limit) {
		if strings.Contains(d.log.String(), text) {
			return
		}
		if len(d.ended) > 0 {
			break
		}
	}
	t.Fatalf("the demo has not printed %q", text)
}

// processes returns the /proc directories of all the demo's descendant processes.
func (d *demo) processes(t *testing.T) (dirs []string) {
	t.Helper()
	files, err := filepath.Glob("/proc/[0-9]*/status")
	check(t, err)
	parents, field := make(map[string]string), regexp.MustCompile(`\nPPid:\t(\d+)`)
	for _, file := range files {
		if status, err := os.ReadFile(file); err == nil { // others have exited
			parents[filepath.Dir(file)] = "/proc/" + string(field.FindSubmatch(status)[1])
		}
	}
	for dir := range parents {
		for above := dir; above != ""; above = parents[above] {
			if above == fmt.Sprint("/proc/", d.Process.Pid) {
				dirs = append(dirs, dir)
			}
		}
	}
	return dirs
}

// end stops the demo with the given action, and checks its exit status and that its processes are gone.
func (d *demo) end(t *testing.T, status int, action func() error) {
	t.Helper()
	processes := d.processes(t)
	if len(processes) < 10 {
		t.Fatalf("three hosts have only the processes %s", processes)
	}
	check(t, action())
	err := <-d.ended
	if d.ProcessState.ExitCode() != status {
		t.Errorf("the demo ended with %v, want status %d", err, status)
	}
	for _, dir := range processes {
		if line, err := os.ReadFile(dir + "/cmdline"); err == nil {
			t.Errorf("%s is left: %q", dir, line)
		}
	}
}

func TestDemoKeepsItsHosts(t *testing.T) {
	d := start(t, buildPrograms(t), "KEEP=1")
	d.await(t, "host3: sudo ")
	t.Run("Compose", func(t *testing.T) {
		needRuntimes(t)
		if !regexp.MustCompile(`(?s)app is rolled back\n.*\n# 0 of [1-9]\d+ requests have failed\n+# Every check has passed`).MatchString(d.log.String()) {
			t.Error("the demo does not end with a rollback that loses no request")
		}
		if len(d.cgroups(t)) == 0 {
			t.Error("the containers' cgroups are not where this test looks for them")
		}
	})
	shells := regexp.MustCompile(`(?m)^(host\d): sudo (.*)$`).FindAllStringSubmatch(d.log.String(), -1)
	if len(shells) != 3 {
		t.Fatalf("the shells are %q", shells)
	}
	for _, line := range shells {
		shell := exec.Command("sh", "-c", line[2])
		shell.Env = []string{"PATH=/usr/local/sbin:/usr/sbin:/usr/bin:/sbin:/bin"}
		shell.Stdin = strings.NewReader("uname -n; dnet run --network shop --label role=client -- curl -sS --max-time 5 --retry 10 --retry-all-errors http://web/")
		out, err := shell.CombinedOutput()
		if err != nil || !strings.HasPrefix(string(out), line[1]+"\n") || !strings.Contains(string(out), "hello from") {
			t.Errorf("%s: %v: %s", line[0], err, out)
		}
	}
	d.end(t, 0, func() error {
		_, err := io.WriteString(d.keyboard, "\n")
		return err
	})
}

func TestInterruptedDemo(t *testing.T) {
	d := start(t, buildPrograms(t))
	d.await(t, "$ dnet cluster join")
	d.end(t, 130, func() error { return syscall.Kill(-d.Process.Pid, syscall.SIGINT) })
}

func TestInterruptedUpdate(t *testing.T) {
	kerneltest.NeedLong(t)
	needRuntimes(t)
	d := start(t, buildPrograms(t))
	d.await(t, "host1 gets version 2")
	d.end(t, 130, func() error { return syscall.Kill(-d.Process.Pid, syscall.SIGINT) })
}

// TestDemoWithoutDocker gives the demo a dockerd that does not start.
func TestDemoWithoutDocker(t *testing.T) {
	kerneltest.NeedLong(t)
	docker := t.TempDir()
	// dnet setup recognises Docker 28 by this flag in dockerd's help.
	const dockerd = "#!/bin/sh\ncase $1 in --version | --help) echo --ip-forward-no-drop ;; *) echo no cgroups here; exit 1 ;; esac\n"
	check(t, os.WriteFile(filepath.Join(docker, "dockerd"), []byte(dockerd), 0o755))
	d := start(t, buildPrograms(t), "LIBNETWORK_DOCKER="+docker, "LIBNETWORK_COMPOSE="+docker)
	check(t, <-d.ended)
	if !regexp.MustCompile(`# LEFT OUT: .*\nno cgroups here\n+# Every other check has passed`).MatchString(d.log.String()) {
		t.Error("the demo does not say why it leaves Docker out")
	}
}

// TestDemoNoticesPlainText checks that the demo fails if its network is not encrypted. It uses a dnet that turns encryption
// off.
func TestDemoNoticesPlainText(t *testing.T) {
	kerneltest.NeedLong(t)
	programs := t.TempDir()
	check(t, os.CopyFS(filepath.Join(programs, "real"), os.DirFS(buildPrograms(t))))
	wrapper := "#!/bin/sh\n[ \"$1 $2\" != 'network create' ] || set -- \"$@\" --encrypt=false\nexec \"${0%/*}/real/dnet\" \"$@\"\n"
	check(t, os.WriteFile(filepath.Join(programs, "dnet"), []byte(wrapper), 0o755))
	d := start(t, programs)
	if err := <-d.ended; err == nil || !strings.Contains(d.log.String(), "lines match 'secret', and 0 should") {
		t.Errorf("the demo ended with %v, and has not found the request in its capture", err)
	}
}
