package dns_test

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

func write(t testing.TB, path, text string) {
	t.Helper()
	fixture.OK(t, os.WriteFile(path, []byte(text), 0o644))
}

func read(t testing.TB, path string) string {
	t.Helper()
	return string(fixture.Must[[]byte](t)(os.ReadFile(path)))
}

// joinNew has a sandbox join a new network, and returns its address there.
func joinNew(t testing.TB, c libnetwork.NetworkController, sb libnetwork.Sandbox, name string) string {
	t.Helper()
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", name, ""))
	ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint(name))
	fixture.OK(t, ep.Join(sb))
	return fixture.Address(ep).String()
}

// TestLargeFiles: a container may fill its files. Its networks change all the same, the files
// stay as they are, and the log says so once.
func TestLargeFiles(t *testing.T) {
	var log kerneltest.Log
	before := slog.Default()
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	t.Cleanup(func() { slog.SetDefault(before) })
	s := fixture.NewScratch(t)
	c := s.Open(t)
	hosts, resolvConf := filepath.Join(t.TempDir(), "hosts"), filepath.Join(t.TempDir(), "resolv.conf")
	large := strings.Repeat("127.0.0.1 localhost\n", 1<<20/20+1)
	options := []libnetwork.SandboxOption{
		libnetwork.OptionHostname("evil"), libnetwork.OptionHostsPath(hosts), libnetwork.OptionResolvConfPath(resolvConf),
	}
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("evil", options...))
	write(t, hosts, large)
	write(t, resolvConf, large)
	for i := range 3 {
		joinNew(t, c, sb, fmt.Sprintf("n%d", i))
	}
	fixture.OK(t, fixture.Repair(t.Context(), c))
	fixture.OK(t, sb.Refresh(options...))
	if read(t, hosts) != large || read(t, resolvConf) != large {
		t.Error("a file was changed")
	}
	if lines := strings.Count(log.String(), hosts); lines != 1 || !strings.Contains(log.String(), "make it smaller") {
		t.Errorf("the log names the file %d times:\n%s", lines, log.String())
	}
	write(t, hosts, large[:1<<19/20*20])
	own := joinNew(t, c, sb, "last")
	if got := read(t, hosts); !strings.Contains(got, own+"\tevil\n") {
		t.Errorf("the file was made smaller, and has no line for %s", own)
	}
	fixture.Empty(t, c)
	s.WantEmpty(t)
}

// TestFilesHoldNothingUp has the work on a container's files take as long as it likes.
// Meanwhile the packet filter comes back, and other containers come and go.
func TestFilesHoldNothingUp(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	evil := fixture.Must[libnetwork.Sandbox](t)(fixture.Attach(n, c, "evil"))
	want := fixture.WithoutCounters(fixture.Run(t, s.Host, "nft", "list", "ruleset"))
	release := fixture.HoldFiles(c, evil)
	done := make(chan error, 2)
	other := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "other", ""))
	ep := fixture.Must[libnetwork.Endpoint](t)(other.CreateEndpoint("evil"))
	go func() { done <- ep.Join(evil) }()
	for ep.Info().Sandbox() == nil { // from then on it works on the files
		time.Sleep(time.Millisecond)
	}
	go func() { done <- fixture.Repair(t.Context(), c) }()

	fixture.Run(t, s.Host, "nft", "flush", "ruleset")
	begin := time.Now()
	for !strings.Contains(fixture.Run(t, s.Host, "nft", "list", "ruleset"), "br-"+n.ID()[:12]) {
		if time.Since(begin) > kerneltest.Limit {
			t.Fatal("the packet filter does not come back")
		}
	}
	t.Logf("back after %v", time.Since(begin).Round(time.Millisecond))
	good := fixture.Must[libnetwork.Sandbox](t)(fixture.Attach(n, c, "good"))
	fixture.Ping(t, good, fixture.Address(n.Endpoints()[0]))
	fixture.OK(t, good.Delete())
	gone := fixture.Must[libnetwork.Sandbox](t)(fixture.Attach(n, c, "gone"))
	releaseGone := fixture.HoldFiles(c, gone)
	fixture.OK(t, gone.Delete())
	releaseGone()
	select {
	case err := <-done:
		t.Errorf("the files were written while they could not be: %v", err)
	default:
	}
	release()
	fixture.OK(t, <-done)
	fixture.OK(t, <-done)
	fixture.OK(t, ep.Delete(true))
	fixture.OK(t, other.Delete())
	if got := fixture.WithoutCounters(fixture.Run(t, s.Host, "nft", "list", "ruleset")); got != want {
		t.Errorf("at last the packet filter is\n%s\nand was\n%s", got, want)
	}
	fixture.Empty(t, c)
}

// TestFilesLeadNowhere has a container, to which the folder of its files belongs, put links
// into it, which lead to files of the host.
func TestFilesLeadNowhere(t *testing.T) {
	const secret = "root:x:0:0\n"
	for _, name := range []string{"file", "folder", "second name"} {
		t.Run(name, func(t *testing.T) {
			s := fixture.NewScratch(t)
			c := s.Open(t)
			top := t.TempDir()
			volume, victims := filepath.Join(top, "volume", "etc"), filepath.Join(top, "host")
			fixture.OK(t, os.MkdirAll(volume, 0o755))
			fixture.OK(t, os.Mkdir(victims, 0o755))
			write(t, filepath.Join(volume, "origin"), "10.0.0.1 origin\n")
			files := []string{"hosts", "resolv.conf", "origin"}
			options := []libnetwork.SandboxOption{
				libnetwork.OptionHostname("evil"), libnetwork.OptionHostsPath(filepath.Join(volume, "hosts")),
				libnetwork.OptionOriginHostsPath(filepath.Join(volume, "origin")), libnetwork.OptionResolvConfPath(filepath.Join(volume, "resolv.conf")),
			}
			sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("evil", options...))
			for _, file := range files {
				victim, path := filepath.Join(victims, file), filepath.Join(volume, file)
				write(t, victim, secret)
				fixture.OK(t, os.Remove(path))
				switch name {
				case "file":
					fixture.OK(t, os.Symlink(victim, path))
				case "second name":
					fixture.OK(t, os.Link(victim, path))
				}
			}
			if name == "folder" {
				fixture.OK(t, os.Remove(volume))
				fixture.OK(t, os.Symlink(victims, volume))
			}
			joinNew(t, c, sb, "one")
			fixture.OK(t, fixture.Repair(t.Context(), c))
			if err := sb.Refresh(options...); !errors.Is(err, cnm.Invalid) {
				t.Errorf("refresh: error %v, want kind %q", err, cnm.Invalid)
			}
			c.Stop()
			c = s.Open(t)
			joinNew(t, c, c.Sandboxes()[0], "two")
			for _, file := range files {
				if got := read(t, filepath.Join(victims, file)); got != secret {
					t.Errorf("%s of the host is\n%s", file, got)
				}
			}
			// Where there is no file, the one to start from is read.
			if name == "file" {
				fixture.OK(t, os.Remove(filepath.Join(volume, "hosts")))
				joinNew(t, c, c.Sandboxes()[0], "three")
				if _, err := os.Stat(filepath.Join(volume, "hosts")); err == nil {
					t.Errorf("a file of the host was copied into the container's:\n%s", read(t, filepath.Join(volume, "hosts")))
				}
			}
			fixture.Empty(t, c)
		})
	}
}

// TestFilesByLinkedFolders: where the system has links among its folders, as /var/run is one,
// paths by them do.
func TestFilesByLinkedFolders(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	top := t.TempDir()
	fixture.OK(t, os.Mkdir(filepath.Join(top, "run"), 0o755))
	fixture.OK(t, os.Symlink("run", filepath.Join(top, "link")))
	mounted := filepath.Join(top, "run", "hosts")
	write(t, mounted, "")
	file := fixture.Must[*os.File](t)(os.Open(mounted)) // stands for the container's mount
	t.Cleanup(func() { _ = file.Close() })
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("web", libnetwork.OptionHostname("web"), libnetwork.OptionHostsPath(filepath.Join(top, "link", "hosts"))))
	own := joinNew(t, c, sb, "web")
	text := make([]byte, 1<<10)
	if count, err := file.Read(text); !strings.Contains(string(text[:count]), own+"\tweb\n") {
		t.Errorf("the container reads %q, error %v", text[:count], err)
	}
	fixture.Empty(t, c)
}
