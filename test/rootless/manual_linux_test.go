package rootless

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// build builds the program of a page of the manual unchanged, and installs it for the user.
func (m *machine) build(page, file string, verb ...string) string {
	dir := m.t.TempDir()
	source, program := filepath.Join(dir, file), filepath.Join(dir, strings.TrimSuffix(file, ".go"))
	fixture.OK(m.t, os.WriteFile(source, []byte(fixture.Snippets(m.t, "../../docs/library/"+page, "go")[0]), 0o600))

	arguments := slices.Concat(verb, []string{"-buildvcs=false", "-ldflags=-s -w", "-o", program, source})
	if out, err := exec.Command("go", arguments...).CombinedOutput(); err != nil {
		m.t.Fatalf("%v: %s", err, out)
	}
	return m.install(program)
}

// kill kills a program once a process with the given text in its command line runs. No process may outlive it.
func (m *machine) kill(program *exec.Cmd, text string) {
	m.t.Helper()

	kerneltest.Await(m.t, text, func() bool {
		return slices.ContainsFunc(m.processes(), func(line string) bool { return strings.HasPrefix(line, text) })
	})
	fixture.OK(m.t, program.Process.Kill())
	m.wantNoProcess()
	_ = program.Wait() // it reports the kill
}

func TestConfinedJobOfTheManual(t *testing.T) {
	m := newMachine(t)
	confine := m.build("rootless.md", "confine.go", "build")

	const probe = `id -u; head -1 </dev/tcp/www.example.org/90; getent hosts other.example.org || echo no name
		(: </dev/tcp/` + kerneltest.NeighborIPv4 + `/80) 2>&1`
	runProbe := func() {
		m.run(false, []string{"65534\n", fromMachine, "no name", "Connection refused", "exit status 1"}, nil, confine, "-allow", "www.example.org:90", "bash", "-c", probe)
	}
	runProbe()
	m.run(false, []string{"exit status 2"}, nil, confine, "getent", "hosts", "www.example.org")

	program, _ := m.start(nil, confine, "sh", "-c", "sleep 600 & sleep 600")
	m.kill(program, "sleep 600")
	runProbe()
	m.wantNoProcess()
}

func TestPartitionOfTheManual(t *testing.T) {
	m := newMachine(t)
	test := m.build("enginetest.md", "etcd_test.go", "test", "-c", "-vet=off")

	// pasta is not on this path.
	for _, name := range []string{"etcd", "unshare"} {
		fixture.OK(t, os.Symlink(fixture.Must[string](t)(exec.LookPath(name)), filepath.Join(m.home, name)))
	}
	path := []string{"PATH=" + m.home}
	before := fixture.Must[[]os.DirEntry](t)(os.ReadDir(m.home))

	m.run(true, []string{"the others elect", "afterwards, all follow", "--- PASS"}, path, test, "-test.v")
	m.wantNoProcess()
	if after := fixture.Must[[]os.DirEntry](t)(os.ReadDir(m.home)); len(after) != len(before) {
		t.Errorf("the user's files were %v, and are %v", before, after)
	}

	program, _ := m.start(path, test)
	m.kill(program, "etcd --name c")
}
