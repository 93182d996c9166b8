package main

import (
	"bytes"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/docker/go-plugins-helpers/ipam"
	"github.com/docker/go-plugins-helpers/network"
	"github.com/vishvananda/netlink"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// wine is a Windows installation of a test's own.
type wine struct {
	t                *testing.T
	programs, prefix string
}

func startWine(t *testing.T) *wine {
	t.Helper()
	kerneltest.RequireRoot(t)
	programs := os.Getenv("LIBNETWORK_WINE")
	if programs == "" {
		t.Skip("needs Wine: LIBNETWORK_WINE=$(scripts/install-runtime wine)")
	}
	w := &wine{t: t, programs: programs, prefix: t.TempDir()}
	if err := os.MkdirAll("/run/user/0", 0o700); err != nil { // for the server's socket; /run is the tests' own
		t.Fatal(err)
	}
	w.start("wineserver64", w.prefix, "--persistent")
	t.Cleanup(func() { w.start("wineserver64", w.prefix, "--kill") })
	w.start("wine64", w.prefix, "wineboot", "--init")
	return w
}

// start runs one of Wine's programs and returns its output. That goes to a file, since Wine's services would keep a pipe open.
func (w *wine) start(program, dir string, arguments ...string) string {
	w.t.Helper()
	var log kerneltest.Log
	command := exec.Command(filepath.Join(w.programs, program), arguments...)
	command.Dir, command.Stdout, command.Stderr = dir, log.File(w.t), log.File(w.t)
	// Without these two DLLs, Wine does not try to download Mono and Gecko.
	command.Env = []string{"HOME=" + w.prefix, "WINEPREFIX=" + w.prefix, "WINEDEBUG=-all", "WINEDLLOVERRIDES=mscoree,mshtml="}
	if err := command.Run(); err != nil {
		w.t.Fatalf("%s %s: %v\n%s", program, arguments, err, &log)
	}
	return log.String()
}

// run runs a Windows program in C:\.
func (w *wine) run(arguments ...string) string {
	w.t.Helper()
	return w.start("wine64", w.path(), arguments...)
}

// path returns where a file of drive C: is on this machine.
func (w *wine) path(names ...string) string {
	return filepath.Join(append([]string{w.prefix, "drive_c"}, names...)...)
}

// build runs the go command for Windows at the top of the tree, with its output on drive C:.
func (w *wine) build(program, pkg string, verb ...string) {
	w.t.Helper()
	command := exec.Command("go", append(verb, "-o", w.path(program), pkg)...)
	command.Dir, command.Env = "../../..", append(os.Environ(), "GOOS=windows", "CGO_ENABLED=0")
	if out, err := command.CombinedOutput(); err != nil {
		w.t.Fatalf("build %s: %v\n%s", pkg, err, out)
	}
}

// serve serves a plugin on TCP, and announces it where Docker for Windows looks.
func (w *wine) serve(name string, serve func(net.Listener) error) {
	w.t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		w.t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- serve(listener) }()
	w.t.Cleanup(func() {
		if err := listener.Close(); err != nil || !errors.Is(<-ended, net.ErrClosed) {
			w.t.Errorf("plugin %s ended early: %v", name, err)
		}
	})
	dir := w.path("ProgramData", "docker", "plugins")
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, name+".spec"), []byte("tcp://"+listener.Addr().String()), 0o644)); err != nil {
		w.t.Fatal(err)
	}
}

// occupy gives the host a link with an address until the test ends.
func occupy(t *testing.T, address string) {
	t.Helper()
	lan := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "lan0", Flags: net.FlagUp}}
	if err := errors.Join(netlink.LinkAdd(lan), addAddress(lan, address)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := netlink.LinkDel(lan); err != nil {
			t.Error(err)
		}
	})
}

func TestWindows(t *testing.T) {
	w := startWine(t)
	occupy(t, "172.17.0.1/16") // the first automatic subnet

	w.build("portable.exe", "./test/portable", "test", "-c", "-vet=off")
	out := w.run("portable.exe", "-test.v", "-test.timeout=5m")
	if !strings.Contains(out, "--- PASS: TestPluginFilesOfOthersAreRefused") || strings.Contains(out, "--- SKIP") {
		t.Errorf("not all tests of test/portable ran")
	}
	t.Log(out)

	allocations := filepath.Join(t.TempDir(), "allocated")
	manager, err := openManager(allocations)
	if err != nil {
		t.Fatal(err)
	}
	w.serve("mesh", network.NewHandler(newDriver()).Serve)
	w.serve("meshipam", ipam.NewHandler(manager).Serve)
	w.build("controller.exe", "./test/portable/controller", "build")
	before := hostLinks(t)
	for _, step := range []struct {
		name  string
		links int // the plugin's: a bridge for each network, and two for each endpoint
		want  string
	}{
		{"create", 6, "builtin one 172.18.0.2/16 172.18.0.1\nremote one 10.200.0.2/24 10.200.0.1\n"},
		{"add", 10, "builtin one 172.18.0.2/16 172.18.0.1\nbuiltin two 172.18.0.3/16 172.18.0.1\nremote one 10.200.0.2/24 10.200.0.1\nremote two 10.200.0.3/24 10.200.0.1\n"},
		{"delete", 0, ""},
	} {
		if got := w.run("controller.exe", step.name); got != step.want {
			t.Fatalf("controller %s printed:\n%swant:\n%s", step.name, got, step.want)
		}
		if links := slices.DeleteFunc(hostLinks(t), func(name string) bool { return slices.Contains(before, name) }); len(links) != step.links {
			t.Errorf("after %s the plugin has the links %q, want %d", step.name, links, step.links)
		}
	}
	if left, err := os.ReadFile(allocations); err != nil || !bytes.Equal(left, []byte("{}")) {
		t.Errorf("the IPAM plugin has allocations left: %s, %v", left, err)
	}
	if _, err := os.Stat(w.path("ProgramData", "libnetwork", "network", "files", "local-kv.db")); err != nil {
		t.Errorf("the store is not in the default directory: %v", err)
	}
}
