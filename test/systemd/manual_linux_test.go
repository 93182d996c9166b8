package systemd

import (
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/test/fixture/pages"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// lesson is some sections of a page, or all of it.
type lesson struct {
	page     string
	sections []string
}

// lessons lists the pages for one host, and then those for three. Each page finds the hosts as those before it have left them.
func lessons() []lesson {
	const compose = "docs/guides/compose-quadlet.md"
	return []lesson{
		{compose, []string{"Install"}},
		{"docs/guides/dnet-run.md", []string{"Try it"}},
		{"docs/guides/clusters.md", []string{"Dissolve a cluster"}},
		{compose, []string{"One host"}},
		{"docs/runtimes/docker.md", []string{"Set up"}},
		{"docs/runtimes/podman.md", []string{"Set up"}},
		{"docs/guides/services.md", nil},
		{"docs/guides/policies.md", nil},
		{"docs/guides/egress.md", nil},
		{"docs/guides/flows.md", nil},
		{"docs/guides/dns.md", nil},
		{"docs/guides/apply.md", nil},
		{"docs/guides/dnet-run.md", []string{"Step by step"}},
		{"docs/guides/migration.md", nil},
		{"docs/guides/clusters.md", []string{"Create a cluster", "Remove a host", "Join from a script"}},
		{startPage, []string{"If you already have a cluster", "The application today", "Move it", "Go back"}},
		{"docs/guides/clusters.md", []string{"Dissolve a cluster"}},
		{compose, []string{"Connect Docker", "Create the cluster", "Start the application", "Check it", "Restrict access", "Update nginx"}},
		{"docs/guides/access.md", nil},
		{"docs/operations/troubleshooting.md", []string{"Read the log"}},
		{"docs/operations/monitoring.md", []string{"Alerts"}},
		{"docs/operations/backup.md", []string{"Back up"}},
		{compose, []string{"Upgrade dnet", "Remove everything"}},
	}
}

func (l lesson) steps(t *testing.T) []pages.Step {
	t.Helper()
	return pages.Read(t, filepath.Join("../..", l.page), l.sections...)
}

// TestLessons needs no hosts. It fails if a page has commands that TestManual could not type.
func TestLessons(t *testing.T) {
	for _, l := range append(lessons(), lesson{httpsGuide, nil}, lesson{upgradePage, nil}) {
		l.steps(t)
	}
	for _, page := range []string{startPage, updatePage, failurePage, statefulPage, hostsPage, applicationPage, failoverPage} {
		lesson{page, nil}.steps(t)
	}
}

// TestManual types the tutorials on one set of hosts, and compares the output that they show.
func TestManual(t *testing.T) {
	newCluster(t, "LIBNETWORK_DEB", "docker", "docker", "docker").study(t, lessons())
}

// TestManualOnStockDebian runs the manual's pages with Debian 13's own Docker and podman. It needs a separate set of hosts,
// because dnet compose needs Docker 28 on all of its hosts.
func TestManualOnStockDebian(t *testing.T) {
	newLAN(t)
	base := os.Getenv("LIBNETWORK_STOCK_ROOT")
	if base == "" {
		t.Fatal("LIBNETWORK_STOCK_ROOT must name the directory that scripts/systemd-root stock prints")
	}
	c := bootCluster(t, base, "LIBNETWORK_DEB", "docker", "docker", "docker")
	t.Log(c.hosts[0].Run(t, "dockerd --version; docker compose version; podman --version"))
	c.study(t, slices.DeleteFunc(lessons(), func(l lesson) bool { return l.page == startPage }))
}

func (c *cluster) study(t *testing.T, all []lesson) {
	c.equip(t)
	r := newReader(t, c)
	for _, l := range all {
		completed := false
		t.Run(strings.TrimSuffix(filepath.Base(l.page), ".md"), func(t *testing.T) {
			r.followPage(t, l.page, l.sections...)
			completed = true
		})
		if !completed { // after a wrong output, the hosts are still as the next page expects them
			t.FailNow()
		}
	}
}

// equip gives the hosts the things that the pages assume: images, SSH, and a simulated internet. The third host gets
// podman as well as Docker.
func (c *cluster) equip(t *testing.T) {
	serveDNS(t)
	c.installSSH(t)
	testhost.IP(t, "address", "add", outsideAnswer+"/32", "dev", "lan")
	listener, err := net.Listen("tcp", outsideAnswer+":80")
	check(t, err)
	t.Cleanup(func() { check(t, listener.Close()) })
	go http.Serve(listener, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})) //nolint:errcheck // it ends with its listener

	for _, h := range c.hosts {
		h.Run(t, "echo nameserver "+testhost.Router+" >/etc/resolv.conf; mkdir /images/redis/data; cp -a /images/nginx /images/busybox")
		h.pull(t, "busybox", `CMD ["sh"]`, "SIGTERM")
	}
	for _, h := range c.hosts[:2] {
		h.pull(t, "redis", `CMD ["redis-server", "--protected-mode", "no", "--dir", "/data"]`, "SIGTERM")
	}
	c.hosts[2].runtime = "podman"
	c.hosts[2].pullNginx(t)
}

func copyFiles(t *testing.T, from, to string) {
	t.Helper()
	if out, err := exec.Command("cp", "-RHp", from, to).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// reader has the three hosts, and sits at the machine "client" on their LAN.
type reader struct {
	*cluster
	home string
	// directories has the working directory of each machine on which the reader has typed cd.
	directories map[string]string
	// laptops has the machines on which the reader has no root, by their prompts. Without one, "client" is this process.
	laptops map[string]laptop
}

// newReader returns a reader, and makes the cluster's typist type through it.
func newReader(t *testing.T, c *cluster) reader {
	r := reader{cluster: c, home: t.TempDir(), directories: make(map[string]string), laptops: make(map[string]laptop)}
	c.typist.Run = r.run
	return r
}

// followPage runs the steps of some sections of a page, or all of its steps.
func (r reader) followPage(t *testing.T, page string, sections ...string) {
	t.Helper()
	for _, step := range (lesson{page, sections}).steps(t) {
		r.do(t, step)
	}
}

func (r reader) run(name, script string) (string, error) {
	if directory := r.directories[name]; directory != "" {
		script = "cd " + directory + "\n" + script
	}
	if machine, isLaptop := r.laptops[name]; isLaptop {
		return machine.try(script)
	}
	if name != "client" {
		return r.host(name).try(script)
	}
	cmd := exec.Command("bash", "-ec", script)
	cmd.Dir, cmd.Env = r.home, []string{"PATH=" + r.home + "/bin:/usr/bin:/bin", "HOME=" + r.home}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// do runs one step of a page. If the step needs a host that is powered off, it first powers that host on, as a reader would.
func (r reader) do(t *testing.T, step pages.Step) {
	t.Helper()
	for _, name := range step.Hosts {
		if !strings.HasPrefix(name, "client") && r.host(name).nspawn == nil {
			r.host(name).powerOn(t)
			r.host(name).Run(t, "systemctl is-system-running --wait || { systemctl --failed; false; }")
		}
		switch words := strings.Fields(step.Text); words[0] {
		case "cd":
			r.typist.Type(t, name, step)
			r.directories[name] = words[1]
		case "poweroff", "reboot":
			r.host(name).shutDown(t)
		default:
			r.typist.Type(t, name, step)
		}
	}
}
