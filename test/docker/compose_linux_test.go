package docker

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// project is a folder of testdata with a compose file.
type project struct {
	folder string
	// containers by name, with the word that each answers by HTTP.
	containers map[string]string
	// names and addresses are what each container asks for.
	names []string
	// ports of the host are asked for from the host and from outside.
	ports []int
	// external are networks that are there before.
	external []string
}

var projects = []project{
	{
		folder: "blog", containers: map[string]string{"blog-proxy-1": "proxy", "blog-pages-1": "pages", "blog-database-1": "database"},
		names: []string{"proxy", "pages", "blog.example", "database", "db", "blog-pages-1"}, ports: []int{8080, 8081},
	},
	{
		folder: "measure", containers: map[string]string{"meters-collector-1": "collector", "meters-meter-1": "meter", "meters-meter-2": "meter", "screen": "display"},
		names: []string{"collector", "10.61.0.10", "[fd61::10]", "sensor", "meters-meter-2", "display", "screen"}, ports: []int{8082, 8083, 8084, 8090, 8091},
	},
	{
		folder: "office", containers: map[string]string{"office-mail-1": "mail", "office-files-1": "files", "office-alone-1": "alone", "office-old-1": "old"},
		names: []string{"mail", "files", "alone"}, ports: []int{8085, 8086}, external: []string{"company"},
	},
}

// TestCompose has docker compose start projects, and compares who reaches whom with what "dnet apply" makes of the same files.
func TestCompose(t *testing.T) {
	compose := filepath.Join(kerneltest.Conda(t, "compose"), "bin", "docker-compose")
	path := program(t)
	s := newHost(t)
	s.dnet = path
	s.startEngine()
	s.importImage()
	here := newApplied(t, path)
	serveOutside(t, s.Lan)
	serveOutside(t, here.Lan)
	for _, p := range projects {
		t.Run(p.folder, func(t *testing.T) {
			outer := s.t
			s.t, here.t = t, t
			defer func() { s.t, here.t = outer, outer }()
			file := filepath.Join("testdata", p.folder, "compose.yaml")
			docker := func(arguments ...string) {
				t.Helper()
				cmd := exec.Command(compose, append([]string{"--file", file}, arguments...)...)
				cmd.Env = append(os.Environ(), "DOCKER_HOST=unix://"+s.folder+"/d.sock", "DOCKER_CONFIG="+s.folder)
				if out, err := cmd.CombinedOutput(); err != nil {
					t.Fatalf("docker compose %q: %v: %s", arguments, err, out)
				}
			}
			for _, name := range p.external {
				s.dockerDo("network", "create", name)
				here.dnet("network", "create", name)
			}
			docker("up", "--detach", "--pull", "never")
			want := p.reach(t, s.Lan, func(container string, command ...string) *exec.Cmd {
				cmd := exec.Command(s.docker, append([]string{"exec", container}, command...)...)
				cmd.Env = append(os.Environ(), "DOCKER_HOST=unix://"+s.folder+"/d.sock", "DOCKER_CONFIG="+s.folder)
				return cmd
			})
			docker("down", "--timeout", "0")
			here.start(p, file)
			got := p.reach(t, here.Lan, func(container string, command ...string) *exec.Cmd {
				return here.command(append([]string{"exec", container, "--"}, command...)...)
			})
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("-docker compose +dnet apply:\n%s", diff)
			}
			answered := 0
			for _, answer := range want {
				if answer != "" {
					answered++
				}
			}
			t.Logf("%d of %d questions are answered", answered, len(want))
			if answered < 5 || answered == len(want) {
				t.Errorf("these questions say little: %v", want)
			}
			here.end(p, file)
		})
	}
	t.Run("import", func(t *testing.T) {
		s.t, here.t = t, t
		imported(s, here)
	})
}

// imported makes networks of docker here, and compares what both say of them.
func imported(s *site, here *applied) {
	networks := []string{"plain", "both", "back", "wires"}
	s.dockerDo("network", "create", "--label", "floor=2", "plain")
	s.dockerDo("network", "create", "--ipv6", "--subnet", "10.62.0.0/24", "--ip-range", "10.62.0.128/25", "--aux-address", "nas=10.62.0.9", "--subnet", "fd62::/64",
		"--opt", "com.docker.network.driver.mtu=1400", "--opt", "com.docker.network.bridge.name=br-both", "both")
	s.dockerDo("network", "create", "--internal", "--attachable", "back")
	s.dockerDo("network", "create", "--driver", "macvlan", "--opt", "parent="+kerneltest.LanLink, "--subnet", "10.63.0.0/24", "wires")
	inspect := s.dockerDo(append([]string{"network", "inspect", "bridge", "host", "none"}, networks...)...)
	file := filepath.Join(here.folder, "networks.json")
	ok(s.t, os.WriteFile(file, []byte(inspect), 0o600))
	if out := here.dnet("import", file); strings.Count(out, "create network") != len(networks) || strings.Count(out, "skipped") != 3 {
		s.t.Errorf("import says %s", out)
	}
	if out := here.dnet("import", file); !strings.Contains(out, "everything is up to date") {
		s.t.Errorf("once more it says %s", out)
	}
	const format = "{{.Name}} {{.Driver}} {{.Internal}} {{.Attachable}} {{.EnableIPv6}} {{index .Labels \"floor\"}} {{range .IPAM.Config}}{{.Subnet}} {{.IPRange}} {{end}}"
	for _, name := range networks {
		want, got := s.dockerDo("network", "inspect", "--format", format, name), here.dnet("network", "inspect", "--format", format, name)
		if strings.TrimSpace(got) != strings.TrimSpace(want) {
			s.t.Errorf("dnet has  %s\ndocker has %s", got, want)
		}
	}
	here.dnet(append([]string{"network", "rm"}, networks...)...)
	s.dockerDo(append([]string{"network", "rm"}, networks...)...)
}

// serveOutside has the neighbor answer at port 8000.
func serveOutside(t *testing.T, lan *kerneltest.Lan) {
	t.Helper()
	folder := t.TempDir()
	ok(t, os.WriteFile(folder+"/index.html", []byte("outside"), 0o600))
	server := exec.Command("busybox", "httpd", "-f", "-p", "8000", "-h", folder)
	ok(t, kerneltest.Do(lan.Neighbor, server.Start))
	t.Cleanup(func() {
		ok(t, server.Process.Kill())
		_ = server.Wait() // it was killed
	})
}

// reach asks from everywhere for everything, as soon as all servers listen, and returns the answers.
func (p project) reach(t *testing.T, lan *kerneltest.Lan, inside func(container string, command ...string) *exec.Cmd) map[string]string {
	var group sync.WaitGroup
	var mu sync.Mutex
	out := make(map[string]string)
	ask := func(question string, try func() string) {
		group.Go(func() {
			answer := try()
			if answer == "" { // the machine may be busy
				answer = try()
			}
			mu.Lock()
			defer mu.Unlock()
			out[question] = answer
		})
	}
	web := func(container, name string) string {
		text, err := inside(container, "busybox", "timeout", "2", "wget", "-qO-", "http://"+name+"/").Output()
		if err != nil {
			return ""
		}
		return strings.TrimSpace(string(text))
	}
	for container, answer := range p.containers {
		for end := time.Now().Add(kerneltest.Limit); web(container, "127.0.0.1") != answer; time.Sleep(20 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("the server of %s does not answer", container)
			}
		}
	}
	for container := range p.containers {
		for _, name := range append(slices.Clone(p.names), kerneltest.NeighborIPv4+":8000") {
			ask(container+" asks "+name, func() string { return web(container, name) })
		}
	}
	for _, port := range p.ports {
		for from, namespace := range map[string]string{"neighbor": lan.Neighbor, "host": lan.Host} {
			for _, host := range []string{kerneltest.HostIPv4, "127.0.0.1"} {
				if from == "neighbor" && host == "127.0.0.1" {
					continue
				}
				address := fmt.Sprintf("%s:%d", host, port)
				ask(from+" asks "+address, func() string {
					text, _ := get(namespace, address)
					return text
				})
			}
		}
	}
	group.Wait()
	return out
}

// applied is a host with a daemon of ours.
type applied struct {
	*kerneltest.Lan
	t            testing.TB
	scratch      *testhost.Host
	path, folder string
}

func newApplied(t testing.TB, path string) *applied {
	t.Helper()
	lan := kerneltest.NewLan(t)
	a := &applied{Lan: lan, t: t, scratch: testhost.New(t, lan.Host), path: path}
	a.folder = a.scratch.Dir
	a.Route(t, "", "0.0.0.0/0", kerneltest.NeighborIPv4, kerneltest.LanLink)
	daemon := a.scratch.StartOutside(t, "daemon",
		exec.Command(path, "daemon", "-c", a.scratch.WriteConfig(t, ""), "-H", "unix://"+a.scratch.Socket(), "--shutdown-clean"))
	t.Cleanup(func() {
		ok(t, daemon.Stop(syscall.SIGTERM))
		a.scratch.WantNoMounts(t)
	})
	a.scratch.AwaitDaemon(t, daemon)
	return a
}

func (a *applied) command(arguments ...string) *exec.Cmd {
	return a.scratch.CLI(a.path, arguments...)
}

func (a *applied) dnet(arguments ...string) string {
	a.t.Helper()
	out, err := a.command(arguments...).CombinedOutput()
	if err != nil {
		a.t.Fatalf("dnet %q: %v: %s", arguments, err, out)
	}
	return string(out)
}

// start starts a project's programs, and gives them their networks.
func (a *applied) start(p project, file string) {
	a.t.Helper()
	if out, err := a.command("apply", "-f", file).CombinedOutput(); err == nil || !strings.Contains(string(out), "dnet run -d --network none --name ") {
		a.t.Errorf("without containers: %v: %s", err, out)
	}
	for name, answer := range p.containers {
		folder := filepath.Join(a.folder, name)
		ok(a.t, os.Mkdir(folder, 0o700))
		ok(a.t, os.WriteFile(folder+"/index.html", []byte(answer), 0o600))
		a.dnet("run", "-d", "--network", "none", "--name", name, "--", "busybox", "httpd", "-f", "-p", "80", "-h", folder)
	}
	a.dnet("apply", "-f", file)
	a.dnet("diff", "-f", file)
}

// end ends the programs, and deletes what the project had.
func (a *applied) end(p project, file string) {
	a.t.Helper()
	for name := range p.containers {
		a.dnet("rm", "-f", name)
	}
	var declared struct{ Owner string }
	out, err := exec.CommandContext(context.Background(), a.path+"-compose", file).Output()
	ok(a.t, err)
	ok(a.t, json.Unmarshal(out, &declared))
	ok(a.t, os.WriteFile(a.folder+"/none.yaml", []byte("networks: {}"), 0o600))
	a.dnet("apply", "-f", a.folder+"/none.yaml", "--owner", declared.Owner)
	if left := a.dnet("get", "--owner", declared.Owner); strings.TrimSpace(left) != "{}" {
		a.t.Errorf("left: %s", left)
	}
}
