package deploy

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// hookedProject has hooks that write to a journal in db, and a secret from a variable. Only the first host has the image
// of the second pre_start hook.
const hookedProject = `
x-note: &note [sh, -c, 'echo $$0 $$VERSION $$(cat /version) | nc -w 2 db 5432']
services:
  db:
    image: box
    stop_signal: SIGKILL
    command: [nc, -ll, -p, "5432", -e, sh, -c, "cat >>/journal"]
  web:
    image: box
    environment: {VERSION: "web${web:-1}"}
    depends_on: [db]
    secrets: [token]
    deploy: {update_config: {order: start-first}}
    post_start: [{command: [sh, -c, 'echo post_start $$VERSION | nc -w 2 db 5432']}]
    pre_start: [{command: *note}, {image: migrate, command: *note}, {command: "test -z '${FAIL:-}'"}]
  worker:
    image: box
    environment: {VERSION: "worker${worker:-1}"}
    depends_on: [db]
    pre_stop: [{command: [sh, -c, 'echo pre_stop $$VERSION | nc -w 2 db 5432']}]
secrets:
  token: {environment: TOKEN}
`

// TestSameAsComposeWithHooks compares which hooks have run after each command.
func TestSameAsComposeWithHooks(t *testing.T) {
	kerneltest.NeedLong(t)
	o := newOracle(t, layout{hosts: map[string][]string{"db": {"host1"}}}, false)
	first := o.ours.fleet[0]
	image(t, first, "migrate", "schema1")

	file := hookedProject
	_, err := o.plain.try("echo 'services: {a: {image: a, pre_start: [{command: [a]}]}}' | docker compose -p probe -f - config -q")
	hasPreStart := err == nil // from Compose 5.3 on
	if !hasPreStart {
		file = strings.Replace(file, "    pre_start:", "    x-pre_start:", 1)
	}
	for _, s := range []side{o.plain, o.ours} {
		s.write("compose.yaml", file)
		s.write(".env", "TOKEN=old\n")
	}
	o.ours.write("compose.hosts", "host1 db\nhost2 web worker\n")

	compare := func(script string) string {
		t.Helper()
		script += ` >&2 || echo failed; docker exec $NAME-db-1 sh -c 'cat /journal; : >/journal'`
		plain, plainErr := o.plain.execute(script)
		ours, err := o.ours.execute(script)
		check(t, plainErr)
		check(t, err)
		if plain.stdout != ours.stdout || plain.stdout == "" {
			t.Fatalf("%s\nwith Docker Compose: %+v\nwith dnet: %+v", script, plain, ours)
		}
		return ours.stdout
	}

	compare("compose up -d")
	image(t, first, "migrate", "schema2")
	journal := compare("echo web=2 >>.env; compose up -d")
	compare("compose restart worker")

	// Unlike Compose, dnet rotates the secret.
	o.ours.run("TOKEN=new dnet compose up -d; dnet compose exec -T web cat /run/secrets/token; docker exec spread-db-1 rm /journal", "new")

	if hasPreStart {
		o.ours.wants("the update", journal, []string{"web2 one\n", "web2 schema2\n"})
		compare("FAIL=yes web=3 compose up -d")
		o.ours.run("dnet compose exec -T web sh -c 'echo $VERSION'", "web2")
	}
}
