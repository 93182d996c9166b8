package deploy

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// ownProgramDirectories gives a host its own copies of the directories that dnet setup compose writes to, with Docker's
// Compose where Docker's instructions put it.
const ownProgramDirectories = `
mkdir /run/bin /run/work; mount -t overlay -o lowerdir=/usr/local/bin,upperdir=/run/bin,workdir=/run/work overlay /usr/local/bin
mount -t tmpfs lib /usr/local/lib; mkdir -p /usr/local/lib/docker; cp -a /var/lib/client/cli-plugins /usr/local/lib/docker`

// toolkit is the project testdata/toolkit, twice on the first host. Plain Compose runs one copy, which has no
// compose.hosts. dnet runs the other, with its database on the second host.
type toolkit struct {
	plain, ours side
	registry    *registry
	version     int
}

func newToolkit(t *testing.T) *toolkit {
	hosts := newFleet(t, 2, func(h *host) {
		h.DockerFlags += " --insecure-registry " + registryAddress
		h.BootScript += ownProgramDirectories
	})
	image(t, hosts[0], "box", "one")

	k := &toolkit{
		plain:    side{project: project{fleet: hosts[:1], t: t, name: "stock"}},
		ours:     side{project: project{fleet: hosts, t: t, name: "spread"}},
		registry: newRegistry(t),
	}
	for _, s := range []*side{&k.plain, &k.ours} {
		s.checkout = s.project
		check(t, os.CopyFS(filepath.Join(hosts[0].Dir, "my projects", s.name), os.DirFS("testdata/toolkit")))
		s.write("lib/.env", "REGISTRY="+registryAddress+"\n")
	}
	k.ours.write("lib/compose.hosts", "host1 app\nhost2 db\n")

	k.release()
	k.plain.run("bin/compose up -d")
	k.ours.run("COMPOSE='dnet compose' bin/compose up -d", "run: dnet setup compose")

	return k
}

// release publishes the next version of the application, and returns the row that an upgrade to it adds.
func (k *toolkit) release() string {
	k.version++
	k.registry.publish(fmt.Sprint("v", k.version))

	return fmt.Sprintf("migrated to v%d\n", k.version)
}

// compare runs a script on both sides, for dnet's with a prefix. Both must succeed, and print the same, with some texts.
func (k *toolkit) compare(prefix, script string, texts ...string) {
	t := k.ours.t
	t.Helper()

	var plain, ours outcome
	var both errgroup.Group
	both.Go(func() (err error) {
		plain, err = k.plain.execute(script)
		return err
	})
	both.Go(func() (err error) {
		ours, err = k.ours.execute(prefix + script)
		return err
	})
	check(t, both.Wait())

	if plain.status != 0 || ours.status != 0 || plain.stdout != ours.stdout {
		t.Fatalf("%s\nwith Docker Compose: %+v\nwith dnet: %+v", script, plain, ours)
	}
	k.ours.wants(script, ours.stdout, texts)
	k.ours.runs("app|db")
	k.plain.runs("app db")
}

// fromCron returns a script that has crond run a command once, and prints its output.
func fromCron(command string) string {
	const script = `mkdir -p crontabs; echo "* * * * * cd '$PWD'; mkdir cron.lock || exit; export PATH=$(dirname "$(command -v docker)"):/usr/bin:/bin; %s >cron.out; echo \$? >cron.status" >crontabs/root
		env -i busybox crond -f -L /dev/stderr -c "$PWD/crontabs" & until test -s cron.status; do sleep 1; done; kill $!
		cat cron.out; status=$(cat cron.status); rm -r cron.*; exit $status`

	return fmt.Sprintf(script, command)
}

// asUnit runs a command as systemd runs that of a unit: in a session of its own, with no HOME and another PATH.
const asUnit = `env -i --chdir=/ PATH="/usr/local/bin:$(dirname "$(command -v docker)"):/usr/bin:/bin" setsid --wait `

const withProject = "COMPOSE='dnet compose' bin/compose with env -u COMPOSE "

func TestScriptsUnderWith(t *testing.T) {
	kerneltest.NeedLong(t)
	k := newToolkit(t)

	k.compare(withProject, "bin/upgrade", k.release(), "Done")
	k.ours.run(withProject+"bin/backup", "migrated to v2\n", "1 /data/rows")
	k.compare(withProject, "bin/inspect", "migrated to v2\napp\n"+registryAddress+"/app:latest\nbox\n")
	k.ours.fails(withProject+"docker run --rm -v spread_data:/data box true", "ssh -T -o RemoteCommand=none host2 docker run")

	// Another project is left to this host's Docker.
	k.ours.run(withProject + "../stock/bin/compose up -d --force-recreate app")
	k.plain.runs("app db")
}

func TestScriptsFromCronUnderWith(t *testing.T) {
	kerneltest.NeedLong(t)
	k := newToolkit(t)

	row := k.release()
	k.ours.run(fromCron("PATH=/usr/local/bin:\\$PATH "+withProject+"bin/upgrade"), row+"Done")
	k.ours.runs("app|db")

	row += k.release()
	k.ours.run(asUnit+`env COMPOSE='dnet compose' "$PWD/bin/compose" with env -u COMPOSE "$PWD/bin/upgrade"`, row+"Done")
	k.ours.runs("app|db")
}

func TestScriptsAfterSetup(t *testing.T) {
	kerneltest.NeedLong(t)
	k := newToolkit(t)
	k.ours.run("dnet setup compose")

	rows := k.release()
	k.compare("", fromCron("bin/upgrade"), rows+"Done")
	k.compare("", "bin/backup", rows+"1 /data/rows")

	// The copy has the project's name, but dnet has deployed nothing from there.
	k.ours.run("mkdir /var/lib/copy; cp -r ../spread /var/lib/copy")
	k.ours.fails("/var/lib/copy/spread/bin/upgrade", `and not from "/var/lib/copy/spread/lib"`)
	k.ours.runs("app|db")
	k.ours.run("COMPOSE='docker -H ssh://host2 compose' bin/compose ps --format '{{.Service}}' | grep -cx 'app\\|db' | grep -x 1")

	k.ours.run("dnet setup compose --undo; test ! -e /usr/local/bin/docker-compose; test -L /usr/local/lib/docker/cli-plugins/docker-compose")
	k.ours.fails("bin/compose exec -T db true", "not running")
}

// TestScriptsOfAUnit plays a unit whose ExecStart stays in the foreground, and whose ExecStop is down. Only dnet's
// foreground up must survive: Docker Compose's can panic when a container is removed right after it exits
// (https://github.com/docker/compose/issues/13559).
func TestScriptsOfAUnit(t *testing.T) {
	kerneltest.NeedLong(t)
	k := newToolkit(t)
	k.ours.run("dnet setup compose")

	k.compare("", asUnit+`"$PWD/bin/upgrade"`, k.release()+"Done")

	k.release()
	k.compare("", `bin/compose stop >&2; `+asUnit+`"$PWD/bin/compose" up --menu=false >unit.log & unit=$!
		await() { until grep -q "$1" unit.log; do kill -0 $unit; sleep 1; done; }
		await 'serving v'; bin/compose up -d --pull always --no-deps app >&2; test $NAME = stock || await 'serving v3'
		until bin/compose logs app | grep -o 'serving v3'; do sleep 1; done
		bin/compose down >&2; wait $unit || test $NAME = stock; bin/compose up -d >&2`, "serving v3")
}

// TestLogsFollowAMove also checks that a host that goes away is named.
func TestLogsFollowAMove(t *testing.T) {
	kerneltest.NeedLong(t)
	p := project{newFleet(t, 2), t, "moving"}
	image(t, p.fleet[0], "box", "one")
	check(t, p.fleet[0].Write("my projects/moving/compose.yaml", "services: {web: {image: box, environment: [VERSION]}}"))
	const await = `await() { until grep -q "$1" log; do test ! -e status; sleep 1; done; }; `

	p.place("host1 web", "host2")
	p.run(await + `VERSION=1 dnet compose up -d
		(dnet compose logs --follow web || echo $? >status; touch status) </dev/null >log 2>&1 &
		await 'host1 web-1  | started 1'`)

	p.place("host1", "host2 web")
	p.run(await + "VERSION=2 dnet compose up -d; await 'host2 web-1  | started 2'")

	check(t, p.fleet[1].StopDocker(syscall.SIGKILL))
	p.run("until test -e status; do sleep 1; done; cat log; test -s status", "warning: host2 no longer answers")
}
