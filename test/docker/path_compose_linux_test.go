package docker

import (
	"cmp"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/fixture/pages"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// pathProject is a Compose file without any setting for dnet. web listens while it is deployed, and later leaves its port to
// the benchmark.
const pathProject = `services:
  web:
    image: box
    command: [sh, -c, 'httpd -f -p 80 & echo $$! >/pid; wait; exec sleep 3600']
    ports: ["${PORT}:80"]
    environment: {RELEASE: "${RELEASE}"}
  db: {image: box, command: [sleep, "3600"], environment: {RELEASE: "${RELEASE}"}}
  worker: {image: box, command: [sleep, "3600"], environment: {RELEASE: "${RELEASE}"}}
  remote: {image: box, command: [sleep, "3600"]}
`

const importBox = `mkdir -p /run/box/bin; cp "$(command -v busybox)" /run/box/bin; chroot /run/box /bin/busybox --install -s /bin
	tar -c -C /run/box . | docker import --change 'ENV PATH=/bin' --change 'STOPSIGNAL SIGKILL' - box`

// composeRow is a path of a Compose project, and the path with Docker alone that it is compared with.
type composeRow struct {
	title, path, baseline string
	// plain and withVIP are the highest allowed ratios for a round trip and for a new connection. Runs differ by up to 0.03.
	plain, withVIP [2]float64
}

func composeRows() []composeRow {
	return []composeRow{
		{"Published port", "port", "port", [2]float64{1.07, 1.11}, [2]float64{1.20, 1.27}},
		{"Outbound", "outbound", "outbound", [2]float64{1.07, 1.14}, [2]float64{1.14, 1.25}},
		{"Container to container, by name", "name", "name", [2]float64{0.90, 0.92}, [2]float64{1.01, 1.10}},
		{"... to a VIP", "vip", "name", [2]float64{}, [2]float64{1.08, 1.14}},
		{"The host's own traffic", "host", "host", [2]float64{1.06, 1.08}, [2]float64{1.09, 1.12}},
		{"Another project's containers", "other/name", "name", [2]float64{1.08, 1.08}, [2]float64{1.08, 1.08}},
		{"Another project's port", "other/port", "port", [2]float64{1.10, 1.11}, [2]float64{1.14, 1.16}},
	}
}

// composeHost is a host that runs pathProject.
type composeHost struct {
	*testhost.Server
	b *testing.B
}

// up deploys the project under a name, with Docker Compose or with dnet compose. It then replaces the containers by a second
// release, because that is what users run nearly all the time.
func (h composeHost) up(command, project string, port uint16) {
	ok(h.b, h.Write(project+"/compose.yaml", pathProject))
	for release := range 2 {
		h.Run(h.b, fmt.Sprintf("cd /var/lib/%s; HOME=/var/lib PORT=%d RELEASE=%d %s up --detach", project, port, release, command))
	}
}

// routes returns the paths of a project, whose client outside is the test's own namespace.
func (h composeHost) routes(project string, port uint16) map[string]route {
	outside := fmt.Sprintf("/proc/%d/ns/net", os.Getpid())
	container := func(service string) string {
		return fmt.Sprintf("$(docker ps --quiet --filter name=%s-%s)", project, service)
	}
	namespace := func(service string) string {
		return h.Machine.File(h.Run(h.b, "realpath $(docker inspect --format '{{.NetworkSettings.SandboxKey}}' "+container(service)+")"))
	}
	at := func(address string, port uint16) []netip.AddrPort {
		parsed, err := netip.ParseAddr(address)
		ok(h.b, err)
		return []netip.AddrPort{netip.AddrPortFrom(parsed, port)}
	}

	h.Run(h.b, "docker exec "+container("web")+" sh -c 'kill $(cat /pid)'")
	web, worker := namespace("web"), namespace("worker")
	return map[string]route{
		"port":     {outside, web, at(h.Address(), port)},
		"outbound": {worker, outside, at(testhost.Router, 80)},
		"name":     {worker, namespace("db"), at(fixture.LookUp(h.b, worker, "db", dns.TypeA), 80)},
		"vip":      {worker, web, at(fixture.LookUp(h.b, worker, "web", dns.TypeA), 80)},
		"host":     {outside, h.Machine.Namespace(), at(h.Address(), 80)},
	}
}

// newComposeHosts returns the first host of a cluster of two, and a host with Docker alone.
func newComposeHosts(b *testing.B, compose string) (ours, alone composeHost) {
	testhost.Reserve(b, 3)
	testhost.NewLAN(b)
	programs := filepath.Dir(program(b))

	var hosts []*testhost.Server
	for i, programs := range []string{programs, programs, ""} {
		hosts = append(hosts, testhost.NewServer(b, testhost.ServerConfig{Name: fmt.Sprint("host", i+1), Number: i + 1, Programs: programs, Docker: true}))
	}
	testhost.InstallSSH(b, hosts, compose)

	ok(b, testhost.Together(hosts, func(h *testhost.Server) error {
		err := h.PowerOn()
		if err == nil && h.Programs != "" {
			err = cmp.Or(h.SetUpDocker(), h.Reboot())
		}
		if err = cmp.Or(err, h.AwaitDocker()); err == nil {
			_, err = h.Try(importBox)
		}
		return err
	}))
	ok(b, testhost.FormCluster(hosts[:2]...))
	return composeHost{hosts[0], b}, composeHost{hosts[2], b}
}

// BenchmarkGoalComposePath compares the packets of a project that dnet compose has deployed, on a host in a cluster, with those
// of the same project on a host with Docker alone. It then does so again with a project that has a VIP and a published service.
func BenchmarkGoalComposePath(b *testing.B) {
	kerneltest.RequireRoot(b)
	ok(b, mountProc())
	compose := os.Getenv("LIBNETWORK_COMPOSE")
	if !testhost.UseDocker(b) || compose == "" {
		b.Skip("needs LIBNETWORK_DOCKER and LIBNETWORK_COMPOSE, which make bench-path sets")
	}
	compose = filepath.Join(compose, "docker-compose")

	ours, alone := newComposeHosts(b, compose)
	alone.up(compose, "other", 81)
	ours.up(compose, "other", 81)
	routes, servers := make(map[string]route), make(listeners)
	addRoutes := func(prefix string, more map[string]route) {
		for name, way := range more {
			routes[prefix+name] = way
		}
	}
	addRoutes("docker/", alone.routes("other", 81))
	addRoutes("other/", ours.routes("other", 81))

	var results [2]measured
	for i, setting := range []string{"", "service web: start-first\n"} {
		project, port := fmt.Sprint("project", i), uint16(82+i)
		ok(b, ours.Write(project+"/compose.hosts", "host1 web db worker\nhost2 remote\n"+setting))
		ours.up("dnet compose", project, port)
		addRoutes("", ours.routes(project, port))

		results[i] = make(measured)
		for _, row := range composeRows() {
			for _, name := range []string{row.path, "docker/" + row.baseline} {
				for _, load := range []string{loadTCP, loadConnect} {
					if results[i][name+"/"+load] == nil {
						results[i][name+"/"+load] = servers.open(b, routes[name], load)
					}
				}
			}
		}
		results[i].takeTurns(b)
	}

	table := fmt.Sprintf("Linux %s, Docker %s:\n\n", kernel.Release(), alone.Run(b, "docker version --format '{{.Server.Version}}'"))
	table += composeTable(b, results[0], results[1])
	fmt.Print(table) // the log of a benchmark is cut short
	if *pathDocs != "" {
		pages.ReplaceTable(b, *pathDocs+"/performance.md", table)
	}
}

// composeTable returns the ratios in Markdown, and fails the benchmark for each that exceeds its limit.
func composeTable(b *testing.B, plain, withVIP measured) string {
	cell := func(m measured, row composeRow, limits [2]float64) string {
		if limits[0] == 0 {
			return ""
		}
		var ratios [2]float64
		for i, load := range []string{loadTCP, loadConnect} {
			ratios[i] = m[row.path+"/"+load].against(m["docker/"+row.baseline+"/"+load])
			if exceeds(ratios[i], limits[i]) {
				b.Errorf("%s, %s: %.2f, want at most %.2f", row.title, load, ratios[i], limits[i])
			}
		}
		return figure(ratios[0]) + " / " + figure(ratios[1])
	}

	table := tableHead("Round trip / new connection", "Default", "With a VIP and a published service")
	for _, row := range composeRows() {
		table += tableRow(row.title, cell(plain, row, row.plain), cell(withVIP, row, row.withVIP))
	}
	return table
}
