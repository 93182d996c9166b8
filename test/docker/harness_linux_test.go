package docker

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/plugin/protocol"
	"github.com/docker/libnetwork/internal/runtimes/docker/manage"
	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// program returns the path of dnet.
func program(t testing.TB) string {
	t.Helper()
	return filepath.Join(binaries.Dir(t, "dnet", "dnetd", "dnet-compose", "dnet-store", "dnet-wireguard"), "dnet")
}

// mountProc makes /proc that of the process numbers in here.
var mountProc = sync.OnceValue(func() error { return unix.Mount("proc", "/proc", "proc", 0, "") })

// site is a host with an engine and a plugin, and others on its Ethernet segment.
type site struct {
	*kerneltest.Lan
	t          testing.TB
	folder     string
	dnet       string
	docker     string
	daemon     string // the engine's program
	cgroup     string
	scratch    *testhost.Host
	containerd *testhost.Process
	engine     *testhost.Process
	plugin     *testhost.Process
}

// image is what containers are made of.
const image = "busybox"

func newSite(t testing.TB) *site {
	t.Helper()
	kerneltest.RequireRoot(t)
	path := program(t)
	s := newHost(t)
	s.dnet = path
	s.startEngine()
	s.startPlugin()
	s.importImage()
	return s
}

// siteOn returns a site on the host of a LAN, on which nothing runs yet.
func siteOn(t testing.TB, lan *kerneltest.Lan) *site {
	t.Helper()
	scratch := testhost.New(t, lan.Host)
	return &site{Lan: lan, t: t, scratch: scratch, folder: scratch.Dir}
}

// neighbor returns a site on the LAN's other machine.
func (s *site) neighbor() *site {
	s.t.Helper()
	lan := *s.Lan
	lan.Host = s.Neighbor
	return siteOn(s.t, &lan)
}

// newHost returns a host on which nothing runs but containerd. It reserves a second host, which many tests add later.
func newHost(t testing.TB) *site {
	t.Helper()
	testhost.Reserve(t, 2)
	ok(t, mountProc())
	s := siteOn(t, kerneltest.NewLan(t))
	s.docker, s.daemon, s.cgroup = "docker", "dockerd", fmt.Sprintf("libnetwork-%d", time.Now().UnixNano())
	// The installed engine needs the client of its own package.
	if _, err := os.Stat("/usr/bin/docker"); !testhost.UseDocker(t) && err == nil {
		s.docker = "/usr/bin/docker"
	}
	s.begin()
	s.Route(t, "", "0.0.0.0/0", kerneltest.NeighborIPv4, kerneltest.LanLink)
	return s
}

// begin starts containerd. All ends with the test.
func (s *site) begin() {
	s.t.Helper()
	s.t.Cleanup(s.stop)
	// As /var/run of an engine is a link.
	ok(s.t, os.Mkdir(s.folder+"/e", 0o700))
	ok(s.t, os.Symlink(s.folder+"/e", s.folder+"/exec"))
	s.containerd = s.start("containerd", "containerd", "--root", s.folder+"/croot", "--state", s.folder+"/cstate", "--address", s.folder+"/c.sock")
	s.await("containerd", func() error { return dial(s.folder + "/c.sock") })
}

func ok(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func dial(socket string) error {
	conn, err := net.Dial("unix", socket)
	if err != nil {
		return err
	}
	return conn.Close()
}

// start starts a process on the site's host.
func (s *site) start(name, program string, arguments ...string) *testhost.Process {
	s.t.Helper()
	return s.scratch.Start(s.t, name, exec.Command(program, arguments...))
}

// awaitLimit is long enough for an engine in the emulated guest.
const awaitLimit = 3 * time.Minute

func (s *site) await(what string, try func() error) {
	s.t.Helper()
	err := testhost.Await(awaitLimit, what, func() error {
		begin := time.Now()
		err := try()
		if err != nil {
			// In an emulator, asking would take the one processor from what is waited for.
			time.Sleep(min(time.Since(begin), time.Second))
		}
		return err
	})
	if err != nil {
		s.t.Fatalf("%v\n%s", err, s.allLogs())
	}
}

func (s *site) allLogs() string { return s.scratch.Logs() }

// engineFlags returns the arguments of an engine that listens at host.
func (s *site) engineFlags(host string, more ...string) []string {
	return append(more, "--data-root", s.folder+"/data", "--exec-root", s.folder+"/exec", "--pidfile", s.folder+"/pid",
		"--containerd", s.folder+"/c.sock", "--host", host, "--storage-driver", "vfs", "--exec-opt", "native.cgroupdriver=cgroupfs", "--cgroup-parent", "/"+s.cgroup)
}

func (s *site) startEngine(more ...string) {
	s.t.Helper()
	s.engine = s.start("dockerd", s.daemon, s.engineFlags("unix://"+s.folder+"/d.sock", more...)...)
	s.await("the engine", func() error { _, err := s.tryDocker("version"); return err })
}

func (s *site) startPlugin() {
	s.t.Helper()
	s.plugin = s.start("plugin", s.dnet, "plugin", "serve", "--data-dir", s.folder+"/plugin", "--exec-root", s.folder+"/run", "--debug")
	s.await("the plugin", func() error {
		return manage.Ask(context.Background(), manage.SocketPath("dnet"), manage.List, protocol.Empty{}, &manage.Listing{})
	})
}

// end ends a process by a signal and waits for it.
func (s *site) end(process **testhost.Process, signal syscall.Signal) {
	s.t.Helper()
	if *process == nil {
		return
	}
	if err := (*process).Stop(signal); err != nil {
		s.t.Error(err)
	}
	*process = nil
}

// removeAll removes all containers.
func (s *site) removeAll() {
	if out, _ := s.tryDocker("ps", "--all", "--quiet"); strings.TrimSpace(out) != "" {
		_, _ = s.tryDocker(append([]string{"rm", "--force"}, strings.Fields(out)...)...)
	}
}

func (s *site) stop() {
	if s.engine != nil {
		s.removeAll()
	}
	for _, process := range []**testhost.Process{&s.plugin, &s.engine, &s.containerd} {
		s.end(process, syscall.SIGTERM)
	}
	ok(s.t, testhost.RemoveCgroup(s.cgroup, awaitLimit))
}

// tryDocker runs the engine's command line.
func (s *site) tryDocker(arguments ...string) (string, error) {
	cmd := exec.Command(s.docker, arguments...)
	cmd.Env = append(os.Environ(), "DOCKER_HOST=unix://"+s.folder+"/d.sock", "DOCKER_CONFIG="+s.folder)
	var out, problem bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &problem
	err := cmd.Run()
	if err != nil {
		err = fmt.Errorf("docker %s: %w: %s", strings.Join(arguments, " "), err, problem.String())
	}
	return strings.TrimSpace(out.String()), err
}

func (s *site) dockerDo(arguments ...string) string {
	s.t.Helper()
	out, err := s.tryDocker(arguments...)
	if err != nil {
		s.t.Fatalf("%v\n%s", err, s.allLogs())
	}
	return out
}

// run starts a container that answers by HTTP with its name.
func (s *site) run(name string, options ...string) {
	s.t.Helper()
	arguments := append([]string{"run", "--detach", "--name", name, "--stop-timeout", "0"}, options...)
	s.dockerDo(append(arguments, image, "sh", "-c", "echo "+name+" >/index.html; exec httpd -f -p 80 -h /")...)
}

// inside runs a program in a container.
func (s *site) inside(container string, arguments ...string) string {
	s.t.Helper()
	return s.dockerDo(append([]string{"exec", container}, arguments...)...)
}

func (s *site) ping(container, address string) {
	s.t.Helper()
	if _, err := s.tryDocker("exec", container, "ping", "-c", "1", "-W", "3", address); err != nil {
		s.t.Errorf("%v\n%s", err, s.inside(container, "ip", "address"))
	}
}

func (s *site) noPing(container, address string) {
	s.t.Helper()
	if _, err := s.tryDocker("exec", container, "ping", "-c", "1", "-W", "1", address); err == nil {
		s.t.Errorf("%s reaches %s", container, address)
	}
}

// get asks by HTTP, from a namespace.
func get(namespace, address string) (string, error) {
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		err = kerneltest.Do(namespace, func() (err error) {
			conn, err = new(net.Dialer).DialContext(ctx, network, address)
			return err
		})
		return conn, err
	}}
	answer, err := (&http.Client{Transport: transport, Timeout: kerneltest.Limit}).Get("http://" + address + "/")
	if err != nil {
		return "", err
	}
	defer answer.Body.Close() //nolint:errcheck // it is read
	text, err := io.ReadAll(answer.Body)
	return strings.TrimSpace(string(text)), err
}

// wantWeb waits a moment for the server to listen.
func (s *site) wantWeb(namespace, address, name string) {
	s.t.Helper()
	var got string
	var err error
	for end := time.Now().Add(kerneltest.Limit); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		if got, err = get(namespace, address); err == nil && got == name {
			return
		}
	}
	s.t.Errorf("%s answers %q, %v; want %q", address, got, err, name)
}

func (s *site) wantNoWeb(namespace, address string) {
	s.t.Helper()
	if conn, err := kerneltest.Ask(namespace, "tcp", address, 300*time.Millisecond); err == nil {
		s.t.Errorf("%s answers %q", address, conn)
	}
}

func (s *site) listing() manage.Listing {
	s.t.Helper()
	var out manage.Listing
	ok(s.t, json.Unmarshal([]byte(s.dnetDo("plugin", "ls", "--format", "json")), &out))
	return out
}

func (s *site) dnetDo(arguments ...string) string {
	s.t.Helper()
	out, err := s.tryDnet(arguments...)
	if err != nil {
		s.t.Fatalf("%v\n%s", err, s.allLogs())
	}
	return out
}

func (s *site) tryDnet(arguments ...string) (string, error) {
	out, err := exec.Command(s.dnet, arguments...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("dnet %s: %w: %s", strings.Join(arguments, " "), err, out)
	}
	return string(out), err
}

// state is what the host and the plugin hold that could be left behind.
func (s *site) state() string {
	s.t.Helper()
	listing, err := json.Marshal(s.listing())
	ok(s.t, err)
	return s.kernelState() + string(listing)
}

// kernelState is what the host holds that could be left behind.
func (s *site) kernelState() string {
	s.t.Helper()
	host, err := kernel.Open(kernel.Options{HostNamespace: s.Host, Instance: "picture"})
	ok(s.t, err)
	defer host.Close() //nolint:errcheck // read only
	var out strings.Builder
	out.WriteString(kerneltest.Snapshot(s.t, host, ""))
	for _, list := range [][]string{{"iptables-save"}, {"ip6tables-save"}, {"nft", "list", "tables"}} {
		var text []byte
		ok(s.t, kerneltest.Do(s.Host, func() (err error) {
			text, err = exec.Command(list[0], list[1:]...).Output()
			return err
		}))
		for line := range strings.Lines(string(text)) {
			if strings.Contains(line, "LN-") || strings.Contains(line, "libnetwork") {
				out.WriteString(line)
			}
		}
	}
	return out.String()
}

// wantState fails if something is left behind.
func (s *site) wantState(before string) {
	s.t.Helper()
	if after := s.state(); after != before {
		s.t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
}

func (s *site) importImage() {
	s.t.Helper()
	busybox, err := exec.LookPath("busybox")
	ok(s.t, err)
	text, err := os.ReadFile(busybox)
	ok(s.t, err)
	var rootfs bytes.Buffer
	w := tar.NewWriter(&rootfs)
	add := func(h tar.Header, content []byte) {
		h.Size = int64(len(content))
		ok(s.t, w.WriteHeader(&h))
		_, err := w.Write(content)
		ok(s.t, err)
	}
	add(tar.Header{Name: "bin/", Typeflag: tar.TypeDir, Mode: 0o755}, nil)
	add(tar.Header{Name: "bin/busybox", Typeflag: tar.TypeReg, Mode: 0o755}, text)
	for _, applet := range []string{"sh", "echo", "httpd", "ping", "ip", "sleep", "wget"} {
		add(tar.Header{Name: "bin/" + applet, Typeflag: tar.TypeSymlink, Linkname: "busybox"}, nil)
	}
	ok(s.t, w.Close())
	path := filepath.Join(s.folder, "rootfs.tar")
	ok(s.t, os.WriteFile(path, rootfs.Bytes(), 0o600))
	s.dockerDo("import", path, image)
}
