package crash_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/datastore/storetest"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// Each operation commits once, and no process is started for any.
func TestOneCommitAndNoProcess(t *testing.T) {
	host := kerneltest.NewHost(t)
	store := storetest.Counting(memory.New())
	c := fixture.Must[libnetwork.NetworkController](t)(fixture.OpenWith(host, store, config.OptionExecRoot(t.TempDir())))
	t.Cleanup(c.Stop)
	children := childUse(t)
	var n libnetwork.Network
	var sb libnetwork.Sandbox
	var ep libnetwork.Endpoint
	for _, step := range []struct {
		name string
		do   func() error
	}{
		{"create network", func() (err error) { n, err = c.NewNetwork("bridge", "n", ""); return err }},
		{"create sandbox", func() (err error) { sb, err = c.NewSandbox("c"); return err }},
		{"create endpoint", func() (err error) { ep, err = n.CreateEndpoint("e"); return err }},
		{"join", func() error { return ep.Join(sb) }},
		{"leave", func() error { return ep.Leave(sb) }},
		{"join again", func() error { return ep.Join(sb) }},
		{"delete sandbox", func() error { return sb.Delete() }},
		{"delete network", func() error { return n.Delete() }},
	} {
		before := store.Updates()
		fixture.OK(t, step.do())
		if got := store.Updates() - before; got != 1 {
			t.Errorf("%s: %d commits, want 1", step.name, got)
		}
	}
	if after := childUse(t); after != children {
		t.Errorf("processes were started: their use was %+v and is %+v", children, after)
	}
}

// childUse is what processes that were started and have ended used: it does not stay
// the same if there is another one.
func childUse(t *testing.T) [2]int64 {
	t.Helper()
	var use syscall.Rusage
	fixture.OK(t, syscall.Getrusage(syscall.RUSAGE_CHILDREN, &use))
	return [2]int64{use.Minflt, use.Majflt}
}

func TestNothingRunsAfterStop(t *testing.T) {
	s := fixture.NewScratch(t)
	goroutines, descriptors := kerneltest.Goroutines.Count(t), kerneltest.Descriptors.Count(t)
	c := fixture.Must[libnetwork.NetworkController](t)(libnetwork.New(config.OptionHostNamespace(s.Host),
		config.OptionDataDir(s.Data), config.OptionExecRoot(s.Run)))
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "n", ""))
	for i := range 5 { // their addresses are being announced when the controller stops
		fixture.Must[libnetwork.Sandbox](t)(fixture.Attach(n, c, fmt.Sprint("c", i)))
	}
	fixture.Empty(t, c)
	c.Stop()
	kerneltest.Goroutines.WantAtMost(t, goroutines)
	kerneltest.Descriptors.WantAtMost(t, descriptors)
	if _, err := c.NewSandbox("late"); !errors.Is(err, cnm.Unavailable) {
		t.Errorf("error %v after Stop, want unavailable", err)
	}
	s.WantEmpty(t)
}

func TestFullDisk(t *testing.T) {
	s := fixture.NewScratch(t)
	s.Data = kerneltest.SmallFolder(t, 256<<10)
	c := s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "n", ""))
	ballast := filepath.Join(s.Data, "ballast")
	if err := os.WriteFile(ballast, bytes.Repeat([]byte("x"), 256<<10), 0o600); err == nil {
		t.Fatal("the disk is not full")
	}
	var full error
	made := 0
	for ; full == nil && made < 1000; made++ {
		_, full = n.CreateEndpoint(fmt.Sprint("ep", made))
	}
	if !errors.Is(full, cnm.Exhausted) || !strings.Contains(full.Error(), "no space left") {
		t.Fatalf("error %v after %d endpoints, want exhausted", full, made)
	}
	if got := len(n.Endpoints()); got != made-1 {
		t.Errorf("%d endpoints, want %d", got, made-1)
	}
	fixture.OK(t, os.Remove(ballast))
	fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("room"))
	fixture.Empty(t, c)
	s.WantEmpty(t)
}

func TestBadDataDir(t *testing.T) {
	s := fixture.NewScratch(t)
	damaged := t.TempDir()
	file := filepath.Join(damaged, "network", "files", "local-kv.db")
	fixture.OK(t, os.MkdirAll(filepath.Dir(file), 0o700))
	fixture.OK(t, os.WriteFile(file, []byte(strings.Repeat("this is no store\n", 4096)), 0o600))
	for _, test := range []struct {
		name, data string
		kind       cnm.Kind
		says       string
	}{
		{"read-only", kerneltest.ReadOnlyFolder(t), cnm.Unavailable, "writable"},
		{"damaged", damaged, cnm.Internal, "damaged"},
		{"relative", "data", cnm.Invalid, "absolute"},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, err := libnetwork.New(config.OptionHostNamespace(s.Host), config.OptionDataDir(test.data), config.OptionExecRoot(s.Run))
			if !errors.Is(err, test.kind) || !strings.Contains(fmt.Sprint(err), test.says) {
				t.Errorf("error %v, want kind %q and the word %q", err, test.kind, test.says)
			}
		})
	}
	s.WantEmpty(t)
}

func TestWithoutPermission(t *testing.T) {
	s := fixture.NewScratch(t)
	fixture.OK(t, os.Chmod(s.Data, 0o777))
	fixture.OK(t, os.Chmod(s.Run, 0o777))
	binary := filepath.Join(fixture.RunFolder(t), "test") // the binary's own folder may be closed to others
	content := fixture.Must[[]byte](t)(os.ReadFile("/proc/self/exe"))
	fixture.OK(t, os.WriteFile(binary, content, 0o755))
	fixture.OK(t, os.Chmod(filepath.Dir(binary), 0o755))
	for parent := s.Data; parent != "/tmp" && parent != "/"; parent = filepath.Dir(parent) {
		fixture.OK(t, os.Chmod(parent, 0o777))
	}
	command := exec.Command(binary)
	command.Env = append(os.Environ(), fmt.Sprintf("%s=%s %s %s %s 1", victim, s.Host, s.Data, s.Run, config.FirewallNFTables))
	command.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	out, err := command.CombinedOutput()
	if err == nil || !strings.Contains(string(out), "needs root") {
		t.Errorf("%v: %s", err, out)
	}
	s.WantEmpty(t)
}
