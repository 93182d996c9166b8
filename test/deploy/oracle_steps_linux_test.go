package deploy

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
)

// difference is an intended difference from Docker Compose. The oracle allows no other.
type difference string

const (
	detached     difference = "`up` without `-d`"
	waitsForAll  difference = "A new container that is unhealthy or exits with an error"
	keepsOld     difference = "A job that fails, such as a migration"
	appliesFiles difference = "A mounted file that has changed"
	scalesByHost difference = "`scale`"
	namesHosts   difference = "Names in the output"
	ownExitCodes difference = "The exit status of a failed deployment"
	needsWith    difference = "`docker exec NAME`"
)

// TestDifferencesAreDocumented checks that the reference page has the same table of differences.
func TestDifferencesAreDocumented(t *testing.T) {
	differences := []struct {
		subject     difference
		plain, ours string
	}{
		{detached, "stays in the foreground", "returns when the deployment is done; `--follow` then shows the logs"},
		{waitsForAll, "fails `up` only with `--wait`, or if another service requires it", "fails `up`, `start` and `restart`, unless you pass `--wait=false`"},
		{keepsOld, "leaves the changed services that wait for it stopped", "leaves their old version running, unless it has changed data that they share"},
		{appliesFiles, "is ignored by `up`", "makes `up` recreate the container"},
		{scalesByHost, "counts all containers of a service", "counts those on each of its hosts"},
		{namesHosts, "are those of the containers", "have the host too: as a column in `ps`, as a prefix in `logs`, and otherwise as `NAME@HOST` for replicas"},
		{ownExitCodes, "is 1", "is one of dnet's exit codes"},
		{needsWith, "finds each container of the project", "needs `dnet compose with` for the containers of other hosts"},
	}

	table := "| | With `docker compose` | With `dnet compose` |\n|---|---|---|\n"
	for _, d := range differences {
		table += fmt.Sprintf("| %s | %s | %s |\n", d.subject, d.plain, d.ours)
	}
	if !strings.Contains(referencePage(t, "compose.md"), table+"\n") {
		t.Errorf("the reference page lacks this table:\n%s", table)
	}
}

func referencePage(t *testing.T, name string) string {
	page, err := os.ReadFile("../../docs/reference/" + name)
	check(t, err)
	return string(page)
}

// step is a shell script that runs on both sides. In it, "compose" is the side's command, and $NAME its project.
type step struct {
	script string
	// plain replaces the script for Docker Compose. It must be justified by differs.
	plain   string
	differs difference
	// prints compares the exact exit status, and the set of lines on the standard output.
	prints bool
	// starts and stops compare the order in which containers start and stop.
	starts, stops bool
	// planned compares what the script's only command stops and deletes with its dry run.
	planned bool
	// rejoins follows a step after which the sides differ, so they need not recreate the same containers.
	rejoins bool
}

func starting(script string) step { return step{script: script, starts: true} }
func stopping(script string) step { return step{script: script, stops: true, planned: true} }
func printing(script string) step { return step{script: script, prints: true} }

// moves returns all short series of steps. Each works in any state of the project. serial is a new version number.
func moves(random *rand.Rand, serial int) [][]step {
	server := pick(random, "db", "app", "proxy")
	some := pick(random, "", server)
	edit := fmt.Sprintf("echo %s=%d >>.env; ", pick(random, "db", "migrate", "app", "proxy"), serial)
	editFile := fmt.Sprintf("echo text%d >new; mv new motd; ", serial)
	up := starting("compose up -d")
	rejoin := step{script: "compose up -d", rejoins: true}

	return [][]step{
		{starting(edit + "compose up -d")},
		{starting(edit + "compose up -d " + server)},
		{starting(edit + "compose up -d --no-recreate")},
		{up, {script: edit + "compose up -d --no-deps " + server}},
		{starting("compose up -d --force-recreate " + some)},
		{up, {script: editFile + "compose up -d", plain: editFile + "compose up -d --force-recreate proxy", differs: appliesFiles}},
		{up, {script: "STATUS=3 app=next compose up -d", differs: keepsOld}, rejoin},
		{up, {script: "proxy=sick GRACE=1s compose up -d", differs: waitsForAll}, rejoin},
		{up, {
			script:  fmt.Sprintf("migrate=once%d compose up --follow migrate | grep -o 'migration once.*'", serial),
			plain:   fmt.Sprintf("migrate=once%d compose up migrate | grep -o 'migration once.*'", serial),
			differs: detached, prints: true,
		}},
		{{script: edit + "compose create " + some}},
		{up, {script: "compose scale app=2"}, {script: "compose scale --no-deps app=1", rejoins: true}},
		{stopping("compose stop " + some)},
		{up, stopping("compose stop"), starting("compose start " + some)},
		{up, {script: "compose restart " + server}},
		{stopping("compose down " + some)},
		{stopping("compose down --volumes " + some)},
		{stopping("compose down"), {script: "compose restart"}},
		{up, {script: "compose run -d tool"}, printing("compose exec -T tool echo found"), stopping("compose --profile tools down --remove-orphans")},
		{{script: "compose rm --stop --force " + some, stops: true}},
		{up, {script: "compose kill -s HUP " + some}, {script: "compose kill " + some}},
		{up, {script: "compose pause " + server}, {script: "compose unpause " + server}},
		{{script: "compose run --rm -T tool sh -c 'wget -qO- db; exit 7'", prints: true, starts: true}},
		{up, printing("compose run --rm -T --no-deps -v ./motd:/copy:ro tool cat /copy")},
		{up, printing("seq 500000 | compose exec -T db sh -c 'head -n 1 | tee -a /data/rows /scratch/rows; cat /data/rows /scratch/rows | wc -l; exit 5'")},
		{up, printing("compose cp motd db:/copy; compose cp db:/copy back; cat back; compose export db | tar -xO copy")},
		{up, {script: "compose with docker exec $NAME-app-1 wget -qO- db", plain: "docker exec $NAME-app-1 wget -qO- db", differs: needsWith, prints: true}},
		{up, printing("compose port proxy 80; compose ps --format '{{.Service}} {{.State}} {{.Ports}}'; compose ps --format json proxy | grep -o '\"PublishedPort\":[0-9]*'")},
		{up, printing("compose top db | grep -c 'httpd -f'; compose stats --no-stream --format '{{.Name}}' " + server)},
		{printing("compose images | cut -d ' ' -f 1; compose ls --all --quiet --filter name=$NAME; compose volumes --quiet")},
		{printing("compose version; compose config --services; compose config --images; compose config --no-such-flag")},
		{up, printing("compose commit db copy-$NAME >&2; compose push; compose build >&2; compose pull --policy never; compose logs --no-log-prefix --tail 1 migrate")},
		{up, printing(endsWith("compose wait db") + " | grep -o 'status code.*'")},
		{up, printing(endsWith("compose attach --no-stdin db"))},
		{up, printing("timeout 60 $COMPOSE events --json db | grep -o -m 1 '\"service\":\"db\"'")}, // health checks cause events
	}
}

// endsWith returns a script that runs a command that waits for db, and kills db until the command has seen that.
func endsWith(command string) string {
	return `{ for delay in 2 8 30; do
		compose start db >&2; ` + command + ` & sleep $delay; compose kill db >&2
		status=0; wait $! || status=$?; test $status != 137 || break
	done; echo status code $status; }`
}

// randomSteps returns a first deployment, some moves, and the removal of everything. Consecutive seeds take turns at a
// part of the moves, so that twenty of them play all.
func randomSteps(random *rand.Rand, seed int) []step {
	const inTurn, atRandom = 2, 5
	count := len(moves(random, 0))
	choices := random.Perm(count)[:atRandom]
	for i := range inTurn {
		choices = append(choices, (seed*inTurn+i)%count)
	}
	random.Shuffle(len(choices), func(i, j int) { choices[i], choices[j] = choices[j], choices[i] })

	steps := []step{starting("compose up -d")}
	for i, choice := range choices {
		steps = append(steps, moves(random, i+1)[choice]...)
	}
	return append(steps, stopping("compose down --volumes"))
}
