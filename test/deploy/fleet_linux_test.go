package deploy

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

type host = testhost.Server

func isLongForm() bool { return kerneltest.Count(0, 1) > 0 }

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fleet is a cluster of hosts that run sshd. Only the first host has the projects' files.
type fleet []*host

// imageScript defines the shell function "image TAG TEXT", which creates an image with TEXT in /version. Its containers
// serve $VERSION and their host name at port 80, and exit immediately on the stop signal.
const imageScript = `image() {
	test -d /run/box || {
		mkdir -p /run/box/bin /run/box/tmp; cp "$(command -v busybox)" /run/box/bin; chroot /run/box /bin/busybox --install -s /bin
		echo 'trap exit TERM; echo "started $VERSION"; sleep ${DELAY:-0}; echo "$VERSION/$(hostname)" >/tmp/index.html; httpd -f -p 0.0.0.0:80 -h /tmp & wait' >/run/box/serve
	}
	echo "$2" >/run/box/version; tar -c -C /run/box . | docker import --change 'ENV PATH=/bin' --change 'CMD ["sh", "/serve"]' - "$1" >/dev/null
}
`

func programNames() []string {
	return []string{"dnet", "dnetd", "dnet-compose", "dnet-store", "dnet-wireguard"}
}

// newFleet starts hosts that have no image. Each of the functions may change a host before it starts.
func newFleet(t testing.TB, size int, changes ...func(*host)) (f fleet) {
	if !testhost.UseDocker(t) {
		t.Skip("needs Docker 28 or later: LIBNETWORK_DOCKER=$(scripts/install-runtime docker)")
	}
	compose := os.Getenv("LIBNETWORK_COMPOSE")
	if compose == "" {
		t.Skip("needs LIBNETWORK_COMPOSE=$(scripts/install-runtime compose), which make test sets")
	}
	testhost.Reserve(t, size)
	programs := binaries.Dir(t, programNames()...)
	testhost.NewLAN(t)
	for i := range size {
		f = append(f, testhost.NewServer(t, testhost.ServerConfig{Name: fmt.Sprint("host", i+1), Number: i + 1, Programs: programs, Docker: true}))
	}
	testhost.InstallSSH(t, f, filepath.Join(compose, "docker-compose"))
	check(t, os.CopyFS(filepath.Join(f[0].Dir, "my projects"), os.DirFS("testdata")))
	for _, h := range f {
		if os.Getenv("LIBNETWORK_DOCKER_STORE") == "containerd" {
			h.DockerFlags = "--feature containerd-snapshotter=true"
		}
		for _, change := range changes {
			change(h)
		}
		check(t, h.PowerOn())
	}
	check(t, testhost.Together(f, (*host).SetUpDocker))
	check(t, testhost.FormCluster(f...))
	return f
}

// image creates an image on a host.
func image(t testing.TB, h *host, tag, text string) {
	t.Helper()
	h.Run(t, imageScript+"image "+tag+" "+text)
}

// project runs shell scripts in a project's directory on the first host.
type project struct {
	fleet
	t    testing.TB
	name string
}

func (p project) try(script string) (string, error) { return p.stream(script, io.Discard) }

// stream is like try, and also copies the script's output to a writer as it appears.
func (p project) stream(script string, output io.Writer) (string, error) {
	return p.fleet[0].Stream("cd '/var/lib/my projects/"+p.name+"'; export HOME=/var/lib DOCKER_BUILDKIT=0; exec 2>&1; "+script, output)
}

// logins counts the logins that a host has accepted.
func (p project) logins(h *host) int {
	log, err := os.ReadFile(filepath.Join(h.Dir, "sshd.log"))
	check(p.t, err)
	return strings.Count(string(log), "Accepted publickey")
}

func (p project) wants(script, out string, texts []string) string {
	p.t.Helper()
	for _, text := range texts {
		if !strings.Contains(out, text) {
			p.t.Errorf("%s does not print %q:\n%s", script, text, out)
		}
	}
	return out
}

// run runs a script, and fails the test unless the script succeeds and prints all the given texts.
func (p project) run(script string, texts ...string) string {
	p.t.Helper()
	out, err := p.try(script)
	check(p.t, err)
	return p.wants(script, out, texts)
}

// fails is like run, but the script must fail.
func (p project) fails(script string, texts ...string) string {
	p.t.Helper()
	out, err := p.try(script)
	if err == nil {
		p.t.Fatalf("%s succeeds:\n%s", script, out)
	}
	return p.wants(script, out, texts)
}

func (p project) place(lines ...string) {
	check(p.t, p.fleet[0].Write("my projects/"+p.name+"/compose.hosts", strings.Join(lines, "\n")))
}

// each runs a script on every host, and compares the sorted words that it prints with want, in which "|" separates the
// hosts.
func (p project) each(script, want string) {
	p.t.Helper()
	var got []string
	for _, h := range p.fleet {
		got = append(got, strings.Join(slices.Sorted(strings.FieldsSeq(h.Run(p.t, script))), " "))
	}
	if text := strings.Join(got, "|"); text != want {
		p.t.Errorf("%s prints %q, want %q", script, text, want)
	}
}

// runs checks which services have running containers on each host. want has the same format as for each.
func (p project) runs(want string) {
	p.t.Helper()
	p.each(`docker ps --filter label=com.docker.compose.project=`+p.name+` --format '{{.Label "com.docker.compose.service"}}'`, want)
}

// serves checks the versions of the containers that answer at a port. It fails the test if any request fails.
func (p project) serves(address string, port int, want string) {
	p.t.Helper()
	// For some seconds after a load on all hosts, a host keeps its connections for its own replicas.
	const localFor = 15 * time.Second

	var pages []string
	for count, began := 0, time.Now(); count < 60 || (len(pages) < len(strings.Fields(want)) && time.Since(began) < localFor); count++ {
		page, err := testhost.Get(address, port)
		check(p.t, err)
		pages = slices.Compact(slices.Sorted(slices.Values(append(pages, page))))
	}
	for i := range pages {
		pages[i], _, _ = strings.Cut(pages[i], "/")
	}
	if got := strings.Join(pages, " "); got != want {
		p.t.Errorf("port %d of %s serves %q, want %q", port, address, got, want)
	}
}

// down runs dnet compose down, and checks that nothing is left except the user's files, unchanged.
func (p project) down() {
	p.t.Helper()
	p.run("dnet compose --profile '*' down; test ! -e compose.dnet.yaml; ! grep -s Generated compose.override.yaml")
	p.each("{ docker ps --all; docker network ls; dnet network ls; dnet service ls --balanced; } | grep "+p.name+" || true", strings.Repeat("|", len(p.fleet)-1))
	original, err := os.ReadFile("testdata/" + p.name + "/compose.yaml")
	check(p.t, err)
	if now := p.run("cat compose.yaml"); now+"\n" != string(original) {
		p.t.Errorf("the file has become:\n%s", now)
	}
}
