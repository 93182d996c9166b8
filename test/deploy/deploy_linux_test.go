package deploy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// hardened configures a host's sshd to allow only one session for each login, and no forwarding.
func hardened(t testing.TB) func(*host) {
	return func(h *host) {
		settings, err := os.ReadFile(filepath.Join(h.Dir, "etc/ssh/sshd_config"))
		check(t, err)
		check(t, h.Write("etc/ssh/sshd_config", string(settings)+"DisableForwarding yes\nMaxSessions 1\n"))
	}
}

// TestLifeOfAProject moves a project from Docker's bridge to two hosts, updates it and rolls it back under load, and moves
// its database. The long form does more in between, and removes the project.
func TestLifeOfAProject(t *testing.T) {
	p := project{newFleet(t, 2, hardened(t)), t, "site"}
	first, second := p.fleet[0], p.fleet[1]
	image(t, first, "box", "one")
	p.run("chmod 640 key; chown 7:8 key; docker compose up --detach; docker exec site-db-1 sh -c 'echo row >/data/rows'")
	p.place("host1: web, db", "root@host2:22 web")

	p.run("dnet compose up --yes", "add policy db.site_default", "get image box from host1", "changed: host1, root@host2:22;")
	if logins := p.logins(second); logins != 1 {
		t.Errorf("up has logged in %d times", logins)
	}
	p.runs("db web|web")
	p.each("grep -c 'has no effect' /var/lib/dnet.log || true", "0|0")
	p.serves(second.Address(), 8080, "1 1")
	p.each("docker exec site-web-1 sh -ec 'cat /version /conf/motd; stat -c %a:%u:%g /run/secrets/key; wget -qO- db | cut -d / -f 1'", "640:7:8 db old one|640:7:8 db old one")
	p.each("docker inspect --format '{{range .Mounts}}{{.Mode}} {{end}}' site-web-1 | grep -o ro,z", "ro,z|ro,z")
	// The shell stays process 1. Otherwise wget would be, and would ignore the signal of timeout.
	if out, err := second.Try("docker run --rm --network site_default box sh -c 'timeout 1 wget -qO- db; exit $?'"); err == nil || strings.Contains(err.Error(), "bad address") {
		t.Errorf("a container that the policy does not name gets %q, %v", out, err)
	}

	image(t, first, "box", "two")
	p.run("echo new >conf/motd; echo new >key.new; mv key.new key; echo VERSION=2 >.env")
	checkDeletions := p.watchDeletions()
	p.underLoad(8080, p.fleet, "yes | dnet compose up --yes web", "copy '/var/lib/my projects/site/key'", "changed: host1, root@host2:22;")
	checkDeletions()
	p.serves(first.Address(), 8080, "2 2")
	p.each("docker exec site-web-1 cat /version /conf/motd /run/secrets/key", "new new two|new new two")

	p.underLoad(8080, p.fleet, "dnet compose rollback web")
	p.serves(second.Address(), 8080, "1 1")
	p.each("docker exec site-web-1 cat /version /conf/motd", "old one|old one")

	if isLongForm() {
		p.finishUpdate()
	}

	p.place("host1: web", "root@host2:22 web, db")
	p.run("dnet compose up --yes --move-data db db")
	p.runs("web|db web")
	p.each("docker exec site-web-1 wget -qO- db | cut -d / -f 1", "db|db")
	if rows := second.Run(t, "docker exec site-db-1 cat /data/rows"); rows != "row" {
		t.Errorf("the moved database has %q", rows)
	}

	if isLongForm() {
		p.down()
	}
}

// finishUpdate brings all services of TestLifeOfAProject up to date.
func (p project) finishUpdate() {
	p.run("dnet compose ps", `host1 runs an older or different version of service "db"`)

	// The first command is suspended while it holds the lock.
	p.run(`yes | dnet compose up --yes >log 2>&1 & until grep -q 'host1: up' log; do kill -0 $!; sleep 0.05; done
		kill -STOP $!; ! dnet compose stop; kill -CONT $!; wait $!; cat log`, "another command is changing project site", "volume site_data keeps its labels")
	p.run("echo input | dnet compose exec -T db cat /data/rows -", "row\ninput")
	p.run("dnet compose up", "changed: none;")
	if out := p.run("dnet compose ps"); strings.Contains(out, "note:") {
		p.t.Errorf("the project is up to date, and has notes:\n%s", out)
	}
}

// TestInterruptedUpdate kills up while a container and its successor both exist. The next command must keep only one of them.
func TestInterruptedUpdate(t *testing.T) {
	kerneltest.NeedLong(t)
	p := project{newFleet(t, 2), t, "site"}
	image(t, p.fleet[0], "box", "one")
	p.place("host1 web db", "host2 web")
	p.run("dnet compose up")
	for _, verb := range []string{"restart", "up"} {
		// An open connection keeps the old container for the whole pause.
		p.run(`address=$(docker inspect --format '{{.NetworkSettings.Networks.site_default.IPAddress}}' site-web-1)
			docker exec --detach site-db-1 sh -c "sleep 50 | nc $address 80"`)
		p.run(`dnet compose up --force-recreate web & until docker ps --all --format '{{.Names}}' | grep _site-web; do kill -0 $!; done
			kill -KILL $!; ! wait $!`)
		p.run("dnet compose "+verb+" web", "host1: clean up after the unfinished update of site-web-1")
		p.each("docker ps --all --filter name=web --format '{{.Names}}:{{.State}}'", "site-web-1:running|site-web-1:running")
	}
}

// TestHangupFinishesTheStep disturbs up while it replaces a container on another host. That host must get its new
// container, and the next host must keep its old one.
func TestHangupFinishesTheStep(t *testing.T) {
	kerneltest.NeedLong(t)

	p := project{newFleet(t, 2), t, "site"}
	image(t, p.fleet[0], "box", "one")
	p.place("host2 web db", "host1 web")
	p.run("dnet compose up")

	// A ControlMaster client installs handlers even for signals that it inherits as ignored.
	p.run("echo ControlPath /run/master >>/etc/ssh/ssh_config")
	const share = "ssh -MNf -o ControlPersist=60 host2 >/dev/null 2>&1; "

	const up = "dnet compose up --no-deps web"
	const withoutNohup = "env --default-signal=HUP " // the tests themselves may run under nohup
	const untilItRecreates = " >log 2>&1 & until grep -q Recreate log; do kill -0 $!; sleep 0.05; done; "

	for version, script := range map[string]string{
		"hangup": "setsid " + withoutNohup + up + untilItRecreates + "kill -HUP -$!; wait $!",
		"signal": "setsid " + up + untilItRecreates + "kill -TERM -$!; wait $!",
		"shared": share + "setsid " + up + untilItRecreates + "kill -TERM -$!; wait $!",
		"closed": "{ " + withoutNohup + up + " || touch failed; } 2>&1 | grep -q Recreate; test ! -e failed",
	} {
		p.fails(": >log; export VERSION=" + version + "; " + script)
		p.each("docker exec site-web-1 sh -c 'echo $VERSION'", "1|"+version)
		p.run("test ! -e /run/master || ssh -O exit host2")
	}

	p.run(": >log; VERSION=2 setsid nohup " + up + untilItRecreates + "kill -HUP -$!; wait $!")
	p.serves(p.fleet[0].Address(), 8080, "2 2")
}

// Compose labels the images that it builds with their project and service, and "docker run" copies an image's labels.
// Such a container is not part of the project.
func TestContainerFromABuiltImage(t *testing.T) {
	kerneltest.NeedLong(t)
	p := project{newFleet(t, 1), t, "site"}
	image(t, p.fleet[0], "box", "one")
	p.place("host1 web db")
	p.run(`for service in web gone; do
		docker create --name own-$service --label com.docker.compose.project=site --label com.docker.compose.service=$service box true
	done`)
	p.run("dnet compose up --remove-orphans --wait-timeout 20")
	p.each("docker ps --all --filter name=own --format '{{.Names}}:{{.State}}'", "own-gone:created own-web:created")
}

// TestNoRequestIsLost changes running servers in every way that dnet compose supports, and checks that no request fails.
func TestNoRequestIsLost(t *testing.T) {
	kerneltest.NeedLong(t)
	p := project{newFleet(t, 3), t, "lossless"}
	image(t, p.fleet[0], "box", "one")
	p.place("host1 web", "host2 web single", "host3 web")
	p.run("dnet compose up")
	p.underLoad(8080, p.fleet, "echo VERSION=2 >.env; dnet compose up")
	p.serves("192.0.2.1", 8080, "2 2 2")
	p.underLoad(8080, p.fleet, "dnet compose restart web")
	p.underLoad(8080, p.fleet, "dnet compose up --scale web=2; dnet compose up --scale web=1")
	p.place("host1 web", "host2 single", "host3 web")
	p.underLoad(8080, p.fleet, "dnet compose up")
	p.place("host1", "host2 web single", "host3 web")
	p.underLoad(8080, p.fleet, "dnet compose up")
	p.runs("|single web|web")

	p.underLoad(8081, p.fleet[1:2], "echo SINGLE=2 >>.env; dnet compose up")
	p.underLoad(8081, p.fleet[1:2], "! SINGLE=bad dnet compose up", "is unhealthy", "started bad", "the old one still serves")
	p.serves("192.0.2.2", 8081, "2")
	p.each("docker ps --all --format '{{.Names}}' | grep single || true", "|lossless-single-1|")
	if page, err := testhost.Get("192.0.2.3", 8081); err == nil {
		t.Errorf("another host serves the port of a single-host service: %s", page)
	}

	// Move the replicas' port to a proxy. First the proxy runs on two hosts, so dnet publishes the port. Then it runs on
	// one, so Docker does.
	p.place("host1 proxy", "host2 web single", "host3 web proxy")
	vip := p.run(`dnet service ls --balanced | awk '$1 == "web" {print $3}'`)
	p.run("PORT=8090 dnet compose --profile proxy up")
	p.serves("192.0.2.2", 8080, "proxy proxy")
	p.run("docker exec lossless-proxy-1 timeout 30 wget -qO- "+vip, "2/") // nginx resolves a name only when it starts
	p.run("dnet compose down proxy; dnet compose up")
	p.serves("192.0.2.1", 8080, "2 2")
	p.place("host1 proxy", "host2 web single", "host3 web")
	p.run("PORT=8090 dnet compose --profile proxy up")
	p.serves("192.0.2.1", 8080, "proxy")
	p.down()
}

// TestBothImageStores sends images from Docker's classic store to containerd's, and back.
func TestBothImageStores(t *testing.T) {
	kerneltest.NeedLong(t)
	p := project{newFleet(t, 2, func(h *host) {
		if h.Number == 2 {
			h.DockerFlags = "--feature containerd-snapshotter=true"
		}
	}), t, "images"}
	first, second := p.fleet[0], p.fleet[1]
	image(t, first, "box", "one")
	image(t, first, "localhost/plain", "one")
	p.place("host1 app plain", "host2 app plain")
	unchanged := func() {
		t.Helper()
		if out := p.run("dnet compose up; dnet compose ps", "changed: none;"); strings.Contains(out, "get image") || strings.Contains(out, "note:") {
			t.Errorf("with nothing to change:\n%s", out)
		}
	}
	p.run("dnet compose up", "host1: build app", "host2: get image images-app from host1")
	p.serves(second.Address(), 8080, "built built")
	unchanged()

	image(t, second, "localhost/plain", "two")
	p.run("dnet compose build --build-arg VERSION=rebuilt; docker tag localhost/plain before; dnet compose up", "using that of host2")
	p.serves(first.Address(), 8080, "rebuilt rebuilt")
	p.each("docker exec images-plain-1 cat /version", "two|two")
	unchanged()

	p.run("docker tag before localhost/plain; dnet compose up --local-images")
	p.each("docker exec images-plain-1 cat /version", "one|one")
	unchanged()

	p.run("echo copied >file; dnet compose cp file plain:/file; dnet compose cp --on host2 plain:/file back; cat back", "copied")
	p.each("docker exec images-plain-1 cat /file", "copied|copied")
	p.run("dnet compose exec --on host2 plain hostname", second.Run(t, "docker exec images-plain-1 hostname"))
	p.down()
}
