package deploy

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// newLaptop starts a machine outside a fleet's cluster. It has ssh, Docker's client and dnet's programs, but no daemon,
// and no Docker engine unless one of the functions gives it one.
func newLaptop(t testing.TB, hosts fleet, changes ...func(*host)) *host {
	const number = 9

	return newOutsider(t, hosts, "laptop", number, changes...)
}

// newOutsider is newLaptop for a machine with another name and number.
func newOutsider(t testing.TB, hosts fleet, name string, number int, changes ...func(*host)) *host {
	laptop := testhost.NewServer(t, testhost.ServerConfig{
		Name:       name,
		Number:     number,
		BootScript: fmt.Sprintf("mount --bind '%s' %s; chmod 600 /etc/ssh/key", hosts[0].Programs, testhost.ProgramsDir),
	})
	copyFiles := exec.Command("cp", "-a", "--parents", "etc/ssh", "etc/passwd", "client/cli-plugins", laptop.Dir)
	copyFiles.Dir = hosts[0].Dir
	check(t, copyFiles.Run())

	for _, change := range changes {
		change(laptop)
	}
	check(t, laptop.PowerOn())

	return laptop
}

// installBuildx gives a machine's Docker client the plugin for BuildKit. A laptop gets the plugins of the first host.
func installBuildx(t testing.TB, h *host) {
	dir := os.Getenv("LIBNETWORK_BUILDX")
	if dir == "" {
		t.Fatal("needs LIBNETWORK_BUILDX=$(scripts/install-runtime buildx), which make long sets")
	}

	check(t, os.Symlink(filepath.Join(dir, "docker-buildx"), filepath.Join(h.Dir, "client/cli-plugins/docker-buildx")))
}

// useCompose gives a machine's Docker client the Compose of a set of scripts/install-conda.
func useCompose(t testing.TB, h *host, set string) {
	cache, err := os.UserCacheDir()
	check(t, err)

	program := filepath.Join(cache, "libnetwork-conda", set, "bin/docker-compose")
	if _, err := os.Stat(program); err != nil {
		t.Fatalf("needs scripts/install-conda %s, which make long runs: %v", set, err)
	}

	link := filepath.Join(h.Dir, "client/cli-plugins/docker-compose")
	check(t, os.Remove(link))
	check(t, os.Symlink(program, link))
}

// checkOut copies a project of testdata to a user's directory on a laptop. lines are those of compose.hosts, to which
// it adds the directory that the project has on a fleet's first host.
func checkOut(t testing.TB, laptop *host, user, name string, lines ...string) project {
	p := project{fleet: fleet{laptop}, t: t, name: filepath.Join(user, name)}
	check(t, os.CopyFS(filepath.Join(laptop.Dir, "my projects", p.name), os.DirFS(filepath.Join("testdata", name))))
	p.place(append(lines, "project: directory /var/lib/my projects/"+name)...)

	return p
}

// findAdvice returns the command that follows a text in an output, up to the end of its line.
func findAdvice(t testing.TB, output, before string) string {
	t.Helper()

	match := regexp.MustCompile(regexp.QuoteMeta(before) + "(.*)").FindStringSubmatch(output)
	if match == nil {
		t.Fatalf("no %q in:\n%s", before, output)
	}

	return match[1]
}

// TestBuildSecretFromLaptop builds on a host, with a secret that only the laptop has.
func TestBuildSecretFromLaptop(t *testing.T) {
	kerneltest.NeedLong(t)

	hosts := newFleet(t, 2)
	installBuildx(t, hosts[0])
	image(t, hosts[0], "box", "one")
	hosts[0].Run(t, "rm -r '/var/lib/my projects'")

	alice := checkOut(t, newLaptop(t, hosts), "alice", "build-secret", "host1 web", "host2 web")
	alice.run("DOCKER_BUILDKIT=1 dnet compose up")
	alice.run("dnet compose exec -T --on host2 web cat /proof", "ONLY-FOR-THE-BUILD")

	project{fleet: hosts, t: t}.each("grep -rlsD skip only-for-the-build /var/lib || true", "|")
}

// TestFromLaptop takes over a project that its first host has deployed, and cuts the laptop's link during an update.
func TestFromLaptop(t *testing.T) {
	kerneltest.NeedLong(t)
	const listIDs = "docker ps --all --quiet; ssh host2 docker ps --all --quiet"

	lines := []string{"host1 web", "host2 web db uploads"}
	onHost := project{fleet: newFleet(t, 2), t: t, name: "laptop"}
	image(t, onHost.fleet[0], "box", "one")
	onHost.place(lines...)
	onHost.run("dnet compose up; dnet compose exec -T db sh -c 'echo row >/data/rows'")
	before := onHost.run(listIDs)

	alice := checkOut(t, newLaptop(t, onHost.fleet), "alice", "laptop", lines...)
	files := alice.run("find . | sort")
	alice.run("dnet compose up --yes")
	if after := onHost.run(listIDs); after != before {
		t.Errorf("the takeover has replaced the containers\n%s\nwith\n%s", before, after)
	}

	output := alice.run("echo new >token; VERSION=2 dnet compose up --yes --overwrite-files")
	if strings.Contains(output, "does not exist") || alice.run("find . | sort") != files {
		t.Errorf("an update warns of the hosts' files, or writes into the checkout:\n%s", output)
	}
	alice.run("dnet compose exec -T --on host2 web cat /run/secrets/token /motd", "new\nhello")

	const withSeed = "echo seed >seed; dnet compose run --rm -T -v ./seed:/seed:ro db cat /seed /data/rows"
	alice.run(findAdvice(t, alice.fails(withSeed), "close the directory first: "))
	alice.run(withSeed, "seed\nrow")

	const withUploads = "VERSION=2 dnet compose --profile uploads "
	output = alice.fails("mkdir uploads; echo photo >uploads/a; " + withUploads + "up --yes")
	alice.run("VERSION=2 " + findAdvice(t, output, "until a container writes there, run: "))
	alice.run(withUploads+"up --yes; "+withUploads+"exec -T uploads cat /uploads/a", "photo")

	// The link goes down while the first new replica starts. The command must notice that by itself.
	const cutUpdate = `VERSION=3 DELAY=10 dnet compose up --yes >../log 2>&1 &
		until ssh host1 'docker ps --format {{.Names}} | grep -q web-1 && docker exec laptop-web-1 env' | grep -q VERSION=3; do
			kill -0 $!
		done
		ip link set eth0 down; if wait $!; then cat ../log; exit 1; fi`
	alice.underLoad(8080, onHost.fleet, cutUpdate)

	onHost.fleet[0].Await(t, "cd '/var/lib/my projects/laptop'; VERSION=3 dnet compose up --yes")
	onHost.serves(onHost.fleet[1].Address(), 8080, "3 3")
}
