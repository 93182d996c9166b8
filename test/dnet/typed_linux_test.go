package dnet

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// endless commands go on until they are interrupted.
var endless = regexp.MustCompile(`^(docker|dnet) (events|stats$)`)

// runFlags splits a line of dnet run where Docker has the image name.
var runFlags = regexp.MustCompile(`^(dnet run(?: -d| -P| -it| --rm| -\S+ \S+)*) (.*)$`)

// TestWhatDockerUsersType types the equivalents in docs/guides/dnet-run.md, in their order. Those for dnet must work. What is
// for docker is typed first with dnet in the place of docker: it works, or the error says what to type instead.
func TestWhatDockerUsersType(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewNamespace(t))
	m.start()
	worksOrAdvises := func(typed string) {
		out, err := m.typed(typed)
		if err != nil && !strings.Contains(out, "; ") && !strings.Contains(out, "\n  ") {
			t.Errorf("%s: does not say what to type: %s", typed, out)
		}
	}
	everyday := 0
	for line := range strings.Lines(runSection(t, "Equivalents of Docker's commands")) {
		if strings.HasPrefix(line, "dnet ") { // the same as Docker's command
			everyday++
			if match := runFlags.FindStringSubmatch(strings.TrimSpace(line)); match != nil {
				worksOrAdvises(match[1] + " alpine:3 " + match[2]) // with a tag, an image name is no program of this host
			}
			if out, err := m.typed(strings.TrimSpace(line)); err != nil {
				t.Errorf("%s: %v: %s", line, err, out)
			}
			continue
		}
		row := regexp.MustCompile("^\\| `((?:docker|podman) [^`]*)` \\| (.*) \\|$").FindStringSubmatch(strings.TrimSpace(line))
		if row == nil {
			continue
		}
		everyday++
		here := regexp.MustCompile("^`(dnet [^`]*)`$").FindStringSubmatch(row[2])
		_, arguments, _ := strings.Cut(row[1], " ")
		typed := "dnet " + arguments
		if here == nil || here[1] != typed {
			worksOrAdvises(typed)
		}
		if here == nil {
			continue
		}
		if out, err := m.typed(here[1]); err != nil {
			t.Errorf("%s: %v: %s", here[1], err, out)
		}
	}
	if everyday < 60 {
		t.Errorf("the page has %d commands", everyday)
	}
}

// TestFlagsOfOthers types each flag that docker and podman have for the commands that dnet has, too: it is known, or the error says what to do
// instead.
func TestFlagsOfOthers(t *testing.T) {
	beside(t, 1)
	path := program(t)
	flag := regexp.MustCompile(`(?m)^\s+(?:-(\w), )?--([\w-]+)( \S+)?`)
	typed := make(map[string]bool)
	for _, engine := range []string{"docker", "podman"} {
		for _, command := range []string{
			"run", "exec", "ps", "inspect", "port", "rm", "stop", "kill", "events", "info", "version", "network create", "network connect", "network disconnect", "network ls",
			"network inspect", "network prune", "network rm", "container ls", "container rm", "container inspect", "container create",
		} {
			help, err := exec.Command(engine, append(strings.Fields(command), "--help")...).Output()
			if err != nil {
				t.Fatal(err)
			}
			for _, found := range flag.FindAllStringSubmatch(string(help), -1) {
				for _, word := range []string{"-" + found[1], "--" + found[2]} {
					if word == "-" || word == "--help" || typed[command+word] {
						continue
					}
					typed[command+word] = true
					cmd := exec.Command(path, append(strings.Fields(command), word, "1", "x")...)
					cmd.Env = append(os.Environ(), "DNET_HOST=unix:///nowhere")
					out, _ := cmd.CombinedOutput() // there is no daemon
					if first, _, _ := strings.Cut(string(out), "\n"); strings.Contains(first, "unknown") && !strings.Contains(first, "; ") {
						t.Errorf("%s %s %s: does not say what to do: %s", engine, command, word, first)
					}
				}
			}
		}
	}
	if len(typed) < 300 {
		t.Errorf("only %d flags were typed", len(typed))
	}
}

// typed runs a line as a shell does.
func (m *machine) typed(line string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	if endless.MatchString(line) {
		ctx, cancel = context.WithTimeout(context.Background(), time.Second)
	}
	defer cancel()
	command := exec.CommandContext(ctx, "sh", "-c", "exec "+line)
	command.Cancel = func() error { return command.Process.Signal(syscall.SIGTERM) }
	command.Env = append(os.Environ(), "DNET_HOST=unix://"+m.socket, "PATH="+filepath.Dir(program(m.t))+":"+os.Getenv("PATH"))
	out, err := command.CombinedOutput()
	if endless.MatchString(line) && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return string(out), nil
	}
	return string(out), err
}

// TestBackground: a program of run --detach outlives the command, and goes with its sandbox when it is stopped.
func TestBackground(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewNamespace(t))
	m.start()
	file := filepath.Join(m.folder, "out")
	if name := m.dnet("run", "-d", "--name", "www", "-e", "WHO=me", "-w", m.folder, "--", "sh", "-c", `trap 'echo end >> out; exit' TERM; trap 'echo again >> out' HUP; (readlink /proc/self/fd/3; echo $WHO$DNET_BACKGROUND) > out; while :; do sleep 0.05; done`); name != "www" {
		t.Errorf("printed %q", name)
	}
	m.await("the program", func() error {
		if out, _ := os.ReadFile(file); !strings.HasSuffix(string(out), "me\n") {
			return errors.New(string(out))
		}
		return nil
	}, m.daemon.log)
	if out, _ := os.ReadFile(file); string(out) != "me\n" {
		t.Errorf("the program has what is for dnet: %q", out)
	}
	if out := m.dnet("ps", "-q"); out != "www" {
		t.Errorf("ps shows %q", out)
	}
	m.dnet("kill", "--signal", "SIGHUP", "www")
	m.await("the signal", func() error {
		if out, _ := os.ReadFile(file); !strings.HasSuffix(string(out), "again\n") {
			return errors.New(string(out))
		}
		return nil
	}, m.daemon.log)
	m.dnet("stop", "www")
	if out, _ := os.ReadFile(file); !strings.HasSuffix(string(out), "end\n") {
		t.Errorf("the program did not get SIGTERM: %q", out)
	}
	if out := m.dnet("ps", "-q"); out != "" {
		t.Errorf("ps shows %q after the end", out)
	}
	// One that does not want to end is killed.
	m.dnet("run", "-d", "--name", "deaf", "--", "sh", "-c", "trap '' TERM; while :; do sleep 0.05; done")
	m.dnet("stop", "-t", "0", "deaf")
	m.dnet("run", "-d", "--name", "deaf", "--", "sh", "-c", "trap '' TERM; while :; do sleep 0.05; done")
	m.dnet("kill", "deaf")
	if out := m.dnet("ps", "-q"); out != "" {
		t.Errorf("ps shows %q after kill", out)
	}
	// What goes wrong before it runs is said here, with the code.
	out, err := m.try("run", "-d", "--network", "nothing", "--", "true")
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != 3 || !strings.Contains(out, `network "nothing": not found`) {
		t.Errorf("got %v: %s", err, out)
	}
	m.dnet("container", "create", "bare")
	if out, err := m.try("stop", "bare"); err == nil || !strings.Contains(out, "dnet container rm bare") {
		t.Errorf("stopped what has no program: %v %s", err, out)
	}
	m.dnet("container", "rm", "bare")
}

// TestStopByPackageName: a container that was started as libnetwork-dnet, the deb's other name for dnet, can be stopped.
func TestStopByPackageName(t *testing.T) {
	beside(t, 1)
	m := newMachine(t, kerneltest.NewNamespace(t))
	m.start()
	link, started := filepath.Join(m.folder, "libnetwork-dnet"), filepath.Join(m.folder, "started")
	if err := os.Symlink(program(t), link); err != nil {
		t.Fatal(err)
	}
	run := exec.CommandContext(t.Context(), link, "run", "--name", "www", "--", "sh", "-c", `: >"$0"; exec sleep 1000`, started)
	run.Env = append(os.Environ(), "DNET_HOST=unix://"+m.socket)
	if err := run.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = run.Wait() }) // it ends by a signal
	m.await("the program", func() error { _, err := os.Stat(started); return err }, m.daemon.log)
	m.dnet("stop", "www")
	if out := m.dnet("ps", "-q"); out != "" {
		t.Errorf("ps shows %q after the stop", out)
	}
}
