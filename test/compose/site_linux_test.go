package compose

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/test/fixture/testhost"
)

// service is a Compose service, with the host of each replica if there are three hosts.
type service struct {
	project, name string
	hosts         []int
}

// placement puts services that talk to each other on different hosts.
func placement() []service {
	return []service{
		{"shop", "web", []int{0, 1, 2}},
		{"shop", "proxy", []int{0}},
		{"shop", "admin", []int{1}},
		{"shop", "db", []int{1}},
		{"shop", "replica", []int{2}},
		{"cache", "redis1", []int{0}},
		{"cache", "redis2", []int{1}},
		{"cache", "redis3", []int{2}},
		{"office", "printer", []int{0}},
		{"office", "panel", []int{0}},
		{"office", "laptop", []int{1}},
		{"office", "router", []int{2}},
		{"office", "meter", []int{2}},
		{"edge", "edge", []int{0}},
		{"blog", "app", []int{1}},
		{"blog", "db", []int{1}},
		{"wiki", "app", []int{0}},
		{"wiki", "db", []int{2}},
		{"alerts", "am1", []int{0}},
		{"alerts", "am2", []int{1}},
		{"alerts", "am3", []int{2}},
		{"queue", "mq1", []int{0}},
		{"queue", "mq2", []int{1}},
		{"queue", "mq3", []int{2}},
	}
}

// projects returns the projects that run through all operations.
func projects() []string { return []string{"shop", "cache", "office", "edge", "blog", "wiki"} }

// site is one of the twins: one host without dnet, or a cluster of three.
type site struct {
	hosts    []*host
	services []service
	// compose is the path of Docker Compose.
	compose string
	// version is the build argument of the service web, which it answers with.
	version int
	// rows counts what the test has written to the database.
	rows int
	// hostDNS says that dnet runs beside a Docker before 28, with the limits that docs/runtimes/docker.md lists: names on internal
	// networks and those of several replicas resolve only on their own host, and other names resolve on all networks.
	hostDNS bool
	// unchanged is true if the projects' files are the same as for Docker's bridge, and are deployed with dnet compose.
	unchanged bool
}

// newSite boots hosts that have the image and the projects. With the directory of dnet's programs, they form a cluster.
func newSite(t *testing.T, hosts int, programs, compose, image string, unchanged bool) *site {
	s := &site{services: placement(), compose: compose, version: 1, unchanged: unchanged}
	testhost.NewLAN(t)
	for i := range hosts {
		h := newHost(t, i+1, programs)
		s.hosts = append(s.hosts, h)
		s.copyProjects(t, h)
	}
	if unchanged {
		testhost.InstallSSH(t, s.hosts, compose)
	}
	for _, h := range s.hosts {
		check(t, h.PowerOn())
	}
	for _, h := range s.hosts {
		check(t, h.AwaitDocker())
	}
	s.onAll(t, "docker import --change 'ENV PATH=/bin' "+image+" apps")
	if programs == "" {
		return s
	}
	s.hostDNS = s.hosts[0].Run(t, "docker version --format '{{.Server.APIVersion}}'") < "1.48"
	check(t, testhost.Together(s.hosts, (*host).SetUpDocker))
	check(t, testhost.FormCluster(s.hosts...))
	return s
}

// copyProjects copies the projects to a host. If they must be edited for dnet, each project's dnet.yaml replaces the
// networks: block at the end of its Compose file. A project without dnet.yaml uses only an external network and Docker's
// default network.
func (s *site) copyProjects(t *testing.T, h *host) {
	check(t, os.CopyFS(filepath.Join(h.Dir, "projects"), os.DirFS("testdata")))
	if h.Programs == "" || s.unchanged {
		return
	}
	const block = "\nnetworks:\n"
	replacements, err := filepath.Glob("testdata/*/dnet.yaml")
	check(t, err)
	for _, replacement := range replacements {
		project := filepath.Base(filepath.Dir(replacement))
		original, err := os.ReadFile(filepath.Join("testdata", project, "compose.yaml"))
		check(t, err)
		networks, err := os.ReadFile(replacement)
		check(t, err)
		if keys := regexp.MustCompile(`(?m)^\S.*`).FindAllString(string(networks), -1); !slices.Equal(keys, []string{"networks:"}) {
			t.Fatalf("%s/dnet.yaml changes %q; it may change only the networks", project, keys)
		}
		rest, _, _ := strings.Cut(string(original), block)
		check(t, h.Write(filepath.Join("projects", project, "compose.yaml"), rest+"\n"+string(networks)))
	}
}

func (s *site) onDnet() bool { return s.hosts[0].Programs != "" }

// onAll runs a script on all hosts at once.
func (s *site) onAll(t *testing.T, script string) {
	t.Helper()
	check(t, testhost.Together(s.hosts, func(h *host) error {
		_, err := h.Try(script)
		return err
	}))
}

// service returns the first service with a name.
func (s *site) service(name string) *service {
	return &s.services[slices.IndexFunc(s.services, func(v service) bool { return v.name == name })]
}

// replicas returns how many containers of a service a host runs.
func (s *site) replicas(v *service, h *host) (n int) {
	for _, i := range v.hosts {
		if s.hostAt(v, i) == h {
			n++
		}
	}
	return n
}

// hostAt returns the host that stands for one of a service's placement.
func (s *site) hostAt(v *service, i int) *host {
	if s.hostDNS && v.project == "shop" { // it has replicas and an internal network
		return s.hosts[0]
	}
	return s.hosts[i%len(s.hosts)]
}

// hostOf returns the host of a service's first replica.
func (s *site) hostOf(name string) *host { return s.hostAt(s.service(name), s.service(name).hosts[0]) }

// container returns the name of a service's first container on a host.
func (s *site) container(name string) string { return s.service(name).project + "-" + name + "-1" }

// composeCommand returns the command line of Docker Compose for a project. The classic builder needs no buildx.
func (s *site) composeCommand(project, arguments string) string {
	return fmt.Sprintf("VERSION=%d DOCKER_BUILDKIT=0 %s --project-directory /var/lib/projects/%s %s", s.version, s.compose, project, arguments)
}

// up starts each host's share of a project.
func (s *site) up(t *testing.T, project, flags string) {
	t.Helper()
	if s.unchanged {
		s.deploy(t, project, flags)
		return
	}
	for _, h := range s.hosts {
		var scales, names string
		for _, v := range s.services {
			if n := s.replicas(&v, h); v.project == project && n > 0 {
				scales += fmt.Sprintf(" --scale %s=%d", v.name, n)
				names += " " + v.name
			}
		}
		if names != "" {
			h.Run(t, s.composeCommand(project, "up --detach --no-deps --pull never "+flags+scales+names))
		}
	}
}

// remove takes a project down on all hosts.
func (s *site) remove(t *testing.T, project string) {
	t.Helper()
	if s.unchanged {
		s.hosts[0].Run(t, s.deployCommand(project, "down"))
		return
	}
	s.onAll(t, s.composeCommand(project, "down"))
}

// inside runs a shell script in the first container of a service.
func (s *site) inside(name, script string) (string, error) {
	return s.hostOf(name).Try("docker exec " + s.container(name) + " timeout 20 sh -ec '" + strings.ReplaceAll(script, "'", `'\''`) + "'")
}

// says returns an error unless a script in a service's container prints the text.
func (s *site) says(name, script, want string) error {
	out, err := s.inside(name, script)
	if err == nil && out != want {
		err = fmt.Errorf("in %s, %s prints %q, want %q", name, script, out, want)
	}
	return err
}

// unknown returns an error if a service's container resolves the name of a container on another network. With the host-wide
// DNS server the name may resolve, but its address must not answer.
func (s *site) unknown(name, other string) error {
	if s.hostDNS {
		return s.says(name, "ping -c 1 -W 1 "+other+" >/dev/null 2>&1 || echo closed", "closed")
	}
	return s.says(name, "getent hosts "+other+" || echo unknown", "unknown")
}

// address returns the address of a service's first container on a network of its project.
func (s *site) address(t *testing.T, name, network string) string {
	t.Helper()
	return s.hostOf(name).Run(t, fmt.Sprintf("docker inspect --format '{{.NetworkSettings.Networks.%s_%s.IPAddress}}' %s", s.service(name).project, network, s.container(name)))
}

// get sends a request from outside to a port of a service's host, on a new connection.
func (s *site) get(name string, port int) (string, error) {
	return testhost.Get(s.hostOf(name).Address(), port)
}
