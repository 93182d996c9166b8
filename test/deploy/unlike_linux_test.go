package deploy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/binaries"
)

// TestUnlikeMachines deploys, rolls back and backs up from two machines in turn. The laptop has Compose 5, a proxy, a default
// platform, and the project running in its own Docker. The CI runner has the Compose of GitHub's runners, a Docker too, and a
// checkout of another owner.
func TestUnlikeMachines(t *testing.T) {
	kerneltest.NeedLong(t)
	const (
		commit   = "git -c safe.directory='*' -c user.name=a -c user.email=a@example.com commit -qam change"
		onLaptop = "export DOCKER_BUILDKIT=1 DOCKER_DEFAULT_PLATFORM=linux/s390x BUILDX_BUILDER=missing; "
		onRunner = "export DOCKER_BUILDKIT=1 DNET_CHECKOUT=ci; "
		backUp   = "cd /; dnet --host ssh://host1 compose -p unlike exec -T db cat /data/rows"
		snapshot = "docker ps --all --format '{{.ID}} {{.State}}'; docker images --quiet; docker volume ls --quiet"
	)

	hosts := newFleet(t, 1)
	installBuildx(t, hosts[0])
	server := project{fleet: hosts, t: t, name: "unlike"}
	server.run("rm -r ./*; chmod 700 .")

	checkOutOn := func(name string, number int, compose string) project {
		machine := newOutsider(t, hosts, name, number, func(h *host) { h.Docker = true })
		check(t, machine.AwaitDocker())
		useCompose(t, machine, compose)
		image(t, machine, "box", name)

		return checkOut(t, machine, name, "unlike", "host1 web db", "project: name unlike", "project: env-file production.env")
	}
	laptop := checkOutOn("laptop", 9, "compose")
	runner := checkOutOn("runner", 8, "runner-compose")
	image(t, hosts[0], "box", "server")

	laptop.run("cp development.env .env; docker compose up --detach db; docker compose exec -T db sh -c 'echo development >/data/rows'")
	laptop.run(`echo '{"proxies": {"default": {"httpsProxy": "http://alice:secret@192.0.2.99:3128"}}}' >"$DOCKER_CONFIG/config.json"`)
	for _, checkout := range []project{laptop, runner} { // the same first commit
		checkout.run("git init -q; git add app compose.yaml; GIT_AUTHOR_DATE='@0 +0000' GIT_COMMITTER_DATE='@0 +0000' " + commit)
	}
	runner.run("chown -R 1234 .")
	ownEngines := laptop.run(snapshot) + runner.run(snapshot)

	laptop.run(onLaptop + "dnet compose up; dnet compose exec -T db sh -c 'echo order >/data/rows'")
	database := server.run("docker inspect --format '{{.Id}} {{.State.StartedAt}}' unlike-db-1")

	expect := func(step, code string) {
		t.Helper()

		if now := server.run("docker inspect --format '{{.Id}} {{.State.StartedAt}}' unlike-db-1"); now != database {
			t.Fatalf("%s has recreated or restarted the database", step)
		}
		web := server.run("docker exec unlike-web-1 sh -c 'cat /code /build-environment; env'")
		if !strings.HasPrefix(web, code) || !strings.Contains(web, "VERSION=production") || strings.Contains(web, "alice:secret") {
			t.Fatalf("after %s, web has this, and should have the code %q:\n%s", step, code, web)
		}
	}
	expect("the first deployment", "first")

	runner.run(onRunner+"dnet compose up", "changed: none")
	if notes := runner.run("dnet compose ps"); strings.Contains(notes, "note:") {
		t.Errorf("ps finds a difference:\n%s", notes)
	}
	runner.run(onRunner + "echo second >app/code; " + commit + "; dnet compose up --build")
	expect("the runner's release", "second")

	laptop.fails(onLaptop+"dnet compose up --build", "does not contain the deployed commit")
	laptop.run(onLaptop + "dnet compose rollback")
	expect("the laptop's rollback", "first")

	laptop.run(onLaptop + "echo third >app/code; " + commit + "; dnet compose up --build")
	runner.fails(onRunner+"dnet compose up --build", "does not contain the deployed commit")
	expect("the laptop's release", "third")

	runner.run(onRunner + "dnet compose rollback")
	expect("the runner's rollback", "first")

	for _, checkout := range []project{laptop, runner} {
		checkout.run(backUp, "order")
	}

	// A stopped database is started, and not replaced.
	id, _, _ := strings.Cut(database, " ")
	runner.run(onRunner + "dnet compose stop db; dnet compose up --yes")
	server.run("docker ps --no-trunc --quiet", id)

	if now := laptop.run(snapshot) + runner.run(snapshot); now != ownEngines {
		t.Errorf("the machines' own engines have changed from\n%s\nto\n%s", ownEngines, now)
	}
}

// TestLaptopAfterAnUpgrade upgrades a laptop whose previous release has deployed a project with another Compose. The new client
// recreates nothing, leaves a record that the previous one reads, keeps other projects out of the directory, and logs in once.
func TestLaptopAfterAnUpgrade(t *testing.T) {
	kerneltest.NeedLong(t)
	const previous = "PATH=/var/lib/programs:$PATH "

	hosts := newFleet(t, 1)
	image(t, hosts[0], "box", "one")
	server := project{fleet: hosts, t: t, name: "unlike"}
	server.run("rm -r ./*; chmod 700 .")

	machine := newLaptop(t, hosts)
	check(t, os.CopyFS(filepath.Join(machine.Dir, "programs"), os.DirFS(binaries.Previous(t))))
	laptop := checkOut(t, machine, "alice", "unlike", "host1 web db")
	laptop.run("cp production.env .env")

	useCompose(t, machine, "compose")
	laptop.run(previous + "dnet compose up db; dnet compose exec -T db sh -c 'echo order >/data/rows'")
	database := server.run("docker ps --quiet")

	useCompose(t, machine, "runner-compose")
	laptop.fails("dnet compose -p staging up --yes db", "belongs to project unlike")
	laptop.run("printf '\\nproject: name unlike' >>compose.hosts; dnet compose up db", "changed: none")
	laptop.run("cd /; "+previous+"dnet --host ssh://host1 compose -p unlike ps --quiet", database)

	laptop.run("VERSION=2 dnet compose up db")
	before := server.logins(hosts[0])
	laptop.run("dnet compose rollback db")
	if count := server.logins(hosts[0]) - before; count != 1 {
		t.Errorf("a rollback logs in %d times", count)
	}

	// A renamed project follows the advice, except that it starts only its database.
	output := laptop.fails("sed -i 's/name unlike/name store/' compose.hosts; dnet compose up db", `set each volume's "name:"`)
	laptop.run("sed -i 's/data: {}/data: {name: unlike_data}/' compose.yaml")
	laptop.run(findAdvice(t, output, "dnet: 1. ") + "; " + findAdvice(t, output, "dnet: 2. ") + "; " + findAdvice(t, output, "dnet: 3. ") + " db")
	laptop.run("dnet compose exec -T db cat /data/rows", "order")
	laptop.fails("dnet compose -p unlike up --yes db", "belongs to project store")
}
