package deploy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

const (
	// A hasty client gives up after 3 s, as Caddy does, and a patient one after a minute, as nginx does.
	hasty, patient = 3 * time.Second, time.Minute
	// writePause is the time between two requests of each kind of client.
	writePause = 250 * time.Millisecond
	// afterCommand is how long the clients go on after each command.
	afterCommand = 4 * time.Second
)

// releaser is a project that either plain Compose or dnet compose deploys, with the results of its clients.
type releaser struct {
	project
	program string
	port    int

	// output and err are the result of the last command.
	output string
	err    error

	mu           sync.Mutex // guards the fields below
	sent         int
	acknowledged []string
	// failures is keyed by the clients' patience.
	failures map[time.Duration][]error
}

// TestNeverWorseThanCompose runs each scenario with plain Compose and with dnet compose, at the same time on one server, while
// clients write notes through nginx and gunicorn to PostgreSQL or SQLite.
func TestNeverWorseThanCompose(t *testing.T) {
	kerneltest.NeedLong(t)
	for _, path := range []string{"/usr/bin/gunicorn", "/usr/lib/python3/dist-packages/psycopg2", "/usr/lib/postgresql"} {
		if _, err := os.Stat(path); err != nil {
			t.Fatalf("needs scripts/install-deps long, which make long runs: %v", err)
		}
	}

	server := newRelease(t, 1).fleet
	project{server, t, "harm"}.run(". ./images")

	for i, scenario := range listReleaseScenarios() {
		t.Run(scenario.name, func(t *testing.T) {
			plain := &releaser{project: project{server, t, fmt.Sprint("plain", i)}, program: "docker compose", port: 8000 + i}
			ours := &releaser{project: project{server, t, fmt.Sprint("dnet", i)}, program: "dnet compose", port: 9000 + i}
			scenario.play(t, plain, ours)
			scenario.judge(t, plain, ours)
		})
	}
}

// play deploys a scenario twice, and runs each of its commands on both copies at once.
func (s releaseScenario) play(t *testing.T, plain, ours *releaser) {
	onBoth := func(action func(*releaser)) {
		var sides sync.WaitGroup
		sides.Go(func() { action(plain) })
		sides.Go(func() { action(ours) })
		sides.Wait()
	}

	for _, r := range []*releaser{plain, ours} {
		r.failures = map[time.Duration][]error{}
		replaceFile(t, r.fleet[0], r.name+"/compose.yaml", s.composeFile(r.port))
	}
	ours.place("host1")

	t.Cleanup(func() { onBoth(func(r *releaser) { r.execute(s.variables, "compose down --volumes --timeout 0") }) })
	onBoth(func(r *releaser) { r.execute(s.variables, "compose up -d") })
	if err := errors.Join(plain.err, ours.err); err != nil || !plain.awaitVersion("1") || !ours.awaitVersion("1") {
		t.Fatalf("the first deployment does not serve: %v\n%s", err, ours.run("dnet compose logs"))
	}

	ctx, stopClients := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stopClients()
	clients.Go(func() { onBoth(func(r *releaser) { r.writeNotes(ctx) }) })

	for _, command := range s.commands {
		began := time.Now()
		onBoth(func(r *releaser) { r.execute(s.variables, command) })
		t.Logf("%s took %.1f s:\n%s", command, time.Since(began).Seconds(), ours.output)
		time.Sleep(afterCommand)
	}

	if s.version != "" && !s.mayBreakPlain {
		plain.awaitVersion(s.version) // its command has not waited
	}
}

// judge fails the test if dnet compose has done worse than plain Compose.
func (s releaseScenario) judge(t *testing.T, plain, ours *releaser) {
	for _, patience := range []time.Duration{hasty, patient} {
		theirs, own := len(plain.failures[patience]), len(ours.failures[patience])
		t.Logf("of %d clients that wait %s, plain Compose loses %d, and dnet compose %d", ours.sent/2, patience, theirs, own)

		// The two copies compete for the processors, which explains the requests of a few seconds.
		limit := theirs + theirs/4 + int(3*time.Second/writePause)
		if patience == patient && s.isLossless {
			limit = 0
		}
		if own > limit {
			t.Errorf("dnet compose loses more than %d requests, beginning with:\n%v", limit, errors.Join(ours.failures[patience][:min(own, 3)]...))
		}
	}

	if s.version == "" { // plain Compose leaves the site down
		s.version = "1"
	} else if s.mayBreakPlain {
		if ours.err != nil {
			t.Errorf("dnet compose fails: %v", ours.err)
		}
	} else if !plain.awaitVersion(s.version) {
		t.Fatalf("the scenario does not work with plain Compose:\n%s", plain.output)
	} else if lost := plain.listLostNotes(); len(lost) > 0 {
		t.Fatalf("plain Compose loses the acknowledged notes %s", lost)
	} else if ours.err != nil {
		t.Errorf("dnet compose fails a release that serves with plain Compose")
	}

	if !ours.awaitVersion(s.version) {
		t.Fatalf("version %s does not serve after dnet compose", s.version)
	}
	if lost := ours.listLostNotes(); len(lost) > 0 {
		t.Errorf("dnet compose loses %d of %d acknowledged notes: %s", len(lost), len(ours.acknowledged), lost)
	}
}

// execute runs a command of a scenario. It leaves the result in r.output and r.err.
func (r *releaser) execute(variables, command string) {
	r.output, r.err = r.try(variables + " " + strings.Replace(command, "compose ", r.program+" ", 1) + " </dev/null")
}

// get sends one request on a new connection.
func (r *releaser) get(path string, patience time.Duration) (string, error) {
	client := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}

	reply, err := client.Get(fmt.Sprintf("http://%s:%d/%s", r.fleet[0].Address(), r.port, path)) //nolint:noctx // the client has a timeout
	if err != nil {
		return "", err
	}
	defer reply.Body.Close() //nolint:errcheck // read only

	body, err := io.ReadAll(reply.Body)
	if err == nil && reply.StatusCode != http.StatusOK {
		err = errors.New(reply.Status)
	}

	return string(body), err
}

// awaitVersion reports whether a version of the application can write a note within a minute.
func (r *releaser) awaitVersion(version string) bool {
	for began := time.Now(); time.Since(began) < patient; time.Sleep(writePause) {
		if answer, err := r.get("0", patient); err == nil && answer == version {
			return true
		}
	}

	return false
}

// writeNotes has hasty and patient clients write numbered notes until ctx is done. No request waits for an earlier one.
func (r *releaser) writeNotes(ctx context.Context) {
	var requests sync.WaitGroup
	defer requests.Wait()

	for pace := time.Tick(writePause); ctx.Err() == nil; <-pace {
		for _, patience := range []time.Duration{hasty, patient} {
			r.sent++
			note, began := strconv.Itoa(r.sent), time.Now()

			requests.Go(func() {
				_, err := r.get(note, patience)

				r.mu.Lock()
				defer r.mu.Unlock()
				if err != nil {
					r.failures[patience] = append(r.failures[patience], fmt.Errorf("at %s: %w", began.Format("15:04:05.000"), err))
				} else {
					r.acknowledged = append(r.acknowledged, note)
				}
			})
		}
	}
}

// listLostNotes returns the acknowledged notes that the application no longer has.
func (r *releaser) listLostNotes() []string {
	text, err := r.get("notes", patient)
	check(r.t, err)
	stored := strings.Fields(text)

	return slices.DeleteFunc(slices.Clone(r.acknowledged), func(note string) bool { return slices.Contains(stored, note) })
}

// TestSidecarKeepsItsNetwork replaces, restarts and stops the owner of a network namespace, at whose port a sidecar serves.
func TestSidecarKeepsItsNetwork(t *testing.T) {
	kerneltest.NeedLong(t)

	p := project{newFleet(t, 1), t, "sidecar"}
	image(t, p.fleet[0], "box", "one")
	replaceFile(t, p.fleet[0], "sidecar/compose.yaml", `
services:
  vpn: {image: box, command: [sleep, 1d], stop_signal: SIGKILL, environment: {COUNTRY: "${COUNTRY:-nl}"}, ports: ["8080:80"]}
  web: {image: box, network_mode: "service:vpn", depends_on: [vpn], environment: {VERSION: "1"}}`)
	p.place("host1")

	for _, step := range []struct{ script, prints string }{
		{"COUNTRY=de dnet compose up", "updated vpn, web in"},
		{"dnet compose up vpn", "updated vpn, web in"},
		{"dnet compose restart vpn", "restart web"},
		{"dnet compose stop vpn; test -z $(docker ps --quiet); dnet compose start vpn", "changed: host1"},
		{"docker restart sidecar-vpn-1; dnet compose ps; dnet compose up", "has no network"},
		{"docker stop sidecar-vpn-1; dnet compose up --dry-run; dnet compose up", "would restart web"},
		{"docker stop sidecar-vpn-1; dnet compose start", "restart web"},
		{"dnet compose up", "changed: none"},
	} {
		p.run(step.script, step.prints)
		p.awaitPage(8080, "1/.*")
	}
}
