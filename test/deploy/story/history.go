package story

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// Operator is what a history needs besides a Site.
type Operator interface {
	// Run runs a verb of dnet compose on the first host.
	Run(fault Fault, verb string, words ...string) (output string, ok bool)
	// RunWithoutFiles runs a verb for another host, and in a place that has none of the project's files.
	RunWithoutFiles(host, verb string, words ...string) (output string, ok bool)
	// Prune runs "docker system prune --all" on a host.
	Prune(host string)
	// Reinstall wipes a host other than the first, and adds it to the cluster again.
	Reinstall(host string)
	// SetVolume replaces the content of a volume, or removes the volume if the content is empty.
	SetVolume(host, volume, content string)
}

// release is what the services web and worker run.
type release struct {
	image, secret             string
	webVersion, workerVersion int
	// hasBadWorker is true if the worker has the image Bad.
	hasBadWorker bool
}

// history is the state of one generated life of a project with a database. Unlike a story, it also loses the containers
// and the hosts from which a command could guess the past.
type history struct {
	t        testing.TB
	site     Site
	operator Operator
	// detours is nil unless the operator has them.
	detours Detours
	random  *rand.Rand
	tally   Tally
	log     []string
	serial  int

	// files is what the project's files describe, and running what the hosts run. wayBack is what a rollback must end
	// with, or nil if that is not determined.
	files, running release
	wayBack        *release
	// written is what the first host's files and image have.
	written release
	// pauses is true if a failed release stays until the user rolls it back.
	pauses bool
	// hasUploads is true while the project has a service with data in its directory.
	hasUploads bool

	// state has the last observation of each host. off is the host that is off, or empty.
	state map[string]Host
	off   string
	database
}

// RunHistory generates and runs the history for a seed. It fails the test at the first broken rule:
//
//   - A rollback ends with what ran before the last change.
//   - The database never starts on older or missing data, unless the command says so.
//   - A task gets the live copy, and down says where that is if plain Compose would miss it.
//   - No command that a message prints loses a row.
func RunHistory(t testing.TB, site Site, operator Operator, seed uint64, events int, tally Tally) {
	h := &history{t: t, site: site, operator: operator, random: rand.New(rand.NewPCG(seed, 9)), tally: tally, state: map[string]Host{}}
	h.notef("seed %d", seed)

	h.home = Hosts()[h.random.IntN(len(Hosts()))]
	h.pauses = seed%2 == 0
	h.files = release{image: "first", secret: "first"}
	site.Image(Hosts()[0], "two", "two")
	h.mustDeploy()
	h.writeRow()

	choices := map[string]func(){
		"release":         h.releaseAndRollBack,
		"failed release":  h.failRelease,
		"repaired worker": h.repairWorker,
		"restart":         h.restartWithNewFile,
		"prune":           h.pruneAndRelease,
		"move":            h.moveDatabase,
		"reinstall":       h.reinstallHome,
		"lost host":       h.loseHome,
	}
	h.detours, _ = operator.(Detours)
	h.addDetours(choices)

	for range events {
		names := append(sorted(choices), "move", "move")
		name := names[h.random.IntN(len(names))]

		h.notef("event: %s", name)
		h.tally[name]++
		choices[name]()
	}
}

func (h *history) notef(format string, args ...any) {
	h.log = append(h.log, fmt.Sprintf(format, args...))
}

func (h *history) fatalf(format string, args ...any) {
	h.t.Helper()
	h.t.Fatalf("%s\n\n%s", fmt.Sprintf(format, args...), strings.Join(h.log, "\n"))
}

func (h *history) oneIn(n int) bool { return h.random.IntN(n) == 0 }

func (h *history) next() int {
	h.serial++
	return h.serial
}

// write puts the project and its images on the first host.
func (h *history) write() {
	first := Hosts()[0]
	if h.files.image != h.written.image {
		h.site.Image(first, "one", h.files.image)
	}
	if h.files.secret != h.written.secret {
		h.site.Write(first, Secret, h.files.secret)
	}

	workerImage := "two"
	if h.files.hasBadWorker {
		workerImage = Bad
		h.site.Image(first, Bad, Bad)
	}

	var uploads, uploadsWord string
	if h.hasUploads {
		uploads = "\n  uploads: {image: two, volumes: ['./uploads:/uploads']}"
		uploadsWord = " uploads"
	}

	common := fmt.Sprintf("command: %s, restart: always, stop_signal: SIGKILL, "+
		"healthcheck: {test: '! grep -qsx %s /version', interval: 1s, retries: 3}", command, Bad)
	if h.pauses {
		common += ", deploy: {update_config: {failure_action: pause}}"
	}
	h.site.Write(first, "compose.yaml", fmt.Sprintf(`name: %[1]s
services:
  web: {image: one, environment: {VERSION: '%[3]d'}, volumes: ['./%[6]s:/secret:ro'], %[2]s}
  worker: {image: %[5]s, environment: {VERSION: '%[4]d'}, depends_on: {web: {condition: service_healthy}}, %[2]s}
  db: {image: two, environment: {VERSION: '0'}, volumes: ['data:/data'], %[2]s}
  backup: {image: two, profiles: [tools], volumes: ['data:/data:ro']}%[7]s
volumes: {data: {}}
`, DefaultName, common, h.files.webVersion, h.files.workerVersion, workerImage, Secret, uploads))

	lines := strings.Replace("host1 web worker\nhost2 web"+uploadsWord+"\nhost3 web\n", h.home, h.home+" db", 1)
	h.site.Write(first, "compose.hosts", lines)
	h.written = h.files
}

func (h *history) observe() {
	for _, name := range Hosts() {
		if name != h.off {
			h.state[name] = h.site.Observe(name)
		}
	}
}

// run runs a command on the first host, and checks the rules about data.
func (h *history) run(fault Fault, verb string, words ...string) (output string, ok bool) {
	h.observe()
	output, ok = h.operator.Run(fault, verb, words...)
	h.notef("%s %s %v: %t\n\t%s", verb, strings.Join(words, " "), fault, ok, strings.ReplaceAll(strings.TrimSpace(output), "\n", "\n\t"))

	h.observe()
	h.checkData(words)

	return output, ok
}

// mustDeploy deploys the files, which must succeed at once.
func (h *history) mustDeploy(words ...string) {
	h.write()
	if _, ok := h.run(Fault{}, "up", append([]string{"--yes"}, words...)...); !ok {
		h.fatalf("up fails")
	}

	h.running = h.files
	h.checkRunning("up")
}

// checkRunning checks that the hosts run h.running.
func (h *history) checkRunning(after string) {
	var got, want []string
	for _, name := range Hosts() {
		for _, c := range h.state[name].Containers {
			if c.Service != "db" && c.Service != "uploads" && c.Started != "" {
				got = append(got, strings.Join([]string{name, c.Service, c.Version, c.Image, c.Secret}, " "))
			}
		}
		want = append(want, fmt.Sprint(name, " web ", h.running.webVersion, " ", h.running.image, " ", h.running.secret))
	}
	want = append(want, fmt.Sprint(Hosts()[0], " worker ", h.running.workerVersion, " two "))

	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		h.fatalf("after %s, the hosts run %q, want %q", after, got, want)
	}
}

// release deploys a new image, and perhaps more.
func (h *history) release() {
	before := h.running

	h.files.image = fmt.Sprint("image", h.next())
	h.files.hasBadWorker = false
	if h.oneIn(2) {
		h.files.secret = fmt.Sprint("secret", h.next())
	}
	if h.oneIn(2) {
		h.files.webVersion = h.next()
		h.files.workerVersion = h.next()
	}

	h.mustDeploy()
	h.wayBack = &before
}

// rollBack runs a rollback, from the first host or another, and checks where it ends. The user then releases a fix.
func (h *history) rollBack() {
	for range 1 + h.random.IntN(2) { // a second one goes no further
		if host := Hosts()[h.random.IntN(len(Hosts()))]; host == Hosts()[0] {
			h.run(Fault{}, "rollback")
		} else {
			output, ok := h.operator.RunWithoutFiles(host, "rollback")
			h.notef("rollback on %s: %t\n\t%s", host, ok, strings.ReplaceAll(strings.TrimSpace(output), "\n", "\n\t"))
			h.observe()
			h.tally["rollbacks without files"]++
		}

		h.running = *h.wayBack
		h.checkRunning("a rollback")
	}

	h.tally["rollbacks"]++
	h.release()
}

func (h *history) releaseAndRollBack() {
	h.release()
	if h.oneIn(3) { // neither command is a change
		h.run(Fault{}, "stop", "worker")
		h.mustDeploy()
	}
	if !h.oneIn(3) {
		h.rollBack()
	}
}

// failRelease deploys a bad image once or twice, and rolls back.
func (h *history) failRelease() {
	before := h.running

	h.files.image = Bad
	for range 1 + h.random.IntN(2) {
		h.files.webVersion = h.next()
		h.write()
		if _, ok := h.run(Fault{}, "up", "--yes"); ok {
			h.fatalf("up succeeds with a bad image")
		}
		if !h.pauses {
			h.checkRunning("a failed release")
		}
	}

	h.wayBack = &before
	h.rollBack()
}

// repairWorker deploys a release that fails at the worker, repairs the worker by name, and then releases again.
func (h *history) repairWorker() {
	h.files.webVersion = h.next()
	h.files.hasBadWorker = true
	h.write()
	if _, ok := h.run(Fault{}, "up", "--yes"); ok {
		h.fatalf("up succeeds with a bad worker")
	}
	if !h.pauses {
		h.checkRunning("a release that has failed at the worker")
		h.files.webVersion = h.running.webVersion
	}

	h.files.hasBadWorker = false
	h.mustDeploy("--no-deps", "worker")
	h.failRelease()
}

// restartWithNewFile delivers a mounted file by restart, as after the renewal of a certificate.
func (h *history) restartWithNewFile() {
	before := h.running

	h.files.secret = fmt.Sprint("secret", h.next())
	h.write()
	if _, ok := h.run(Fault{}, "restart", "web"); !ok {
		h.fatalf("restart fails")
	}
	h.running = h.files
	h.checkRunning("restart")

	h.wayBack = &before
	if h.oneIn(2) {
		h.release()
	}
	h.rollBack()
}

func (h *history) pruneAndRelease() {
	for _, host := range Hosts() {
		h.operator.Prune(host)
	}

	h.release()
	h.rollBack()
}
