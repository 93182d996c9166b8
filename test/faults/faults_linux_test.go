package faults

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

// fault is an entry of the catalogue.
type fault struct {
	// name names the subtest. cause is the fault's text in README.md, or in docs/operations/troubleshooting.md.
	name, cause string
	do, undo    action
	// first has doctor's first finding on each host that is asked. The page and the advice go by the first of these.
	first []finding
	// alone is true if doctor must report no other problem on the hosts that have the expected findings.
	alone bool
	// notes are the expected findings of level info, for states that may be intended. If a fault has no findings at all,
	// only why detects it.
	notes []finding
	// lost has the routes that the fault breaks.
	lost []route
	// told lists broken routes whose fault a download does not reveal. The output of why must contain each route's words.
	told []route
	// command, if set, matches the command in doctor's advice, which must cure the fault.
	command string
	// identityLost allows the advice to leave the cluster by force.
	identityLost bool
}

// action changes a site.
type action func(*testing.T, *site)

// finding is what doctor must say on a host.
type finding struct {
	host         int
	check, words string
}

// route is a way from a container of host 1, or from the router if from is empty, to a web server.
type route struct {
	from, to string
	// words, if set, must be in the answer of why while the route is broken.
	words string
}

func (r route) saying(words string) route { return route{r.from, r.to, words} }

// The routes that work on every healthy site.
func toDB() route      { return route{from: "client", to: "db:80"} }
func toCache() route   { return route{from: "client", to: "cache:80"} }
func toOutside() route { return route{from: "client", to: internet + ":80"} }
func toService() route { return route{to: "192.0.2.1:8080"} }

// chapter has the faults that share a site. Each is undone before the next; one that has no undo must come last.
type chapter struct {
	layout
	faults []fault
}

func TestFaults(t *testing.T) {
	kerneltest.NeedLong(t)
	testhost.UseDocker(t)
	hosts, total := 0, 0
	for _, c := range catalogue() {
		hosts, total = hosts+c.hosts, total+len(c.faults)
	}
	testhost.Reserve(t, hosts)
	var played, passed atomic.Int64
	// The sites mostly wait, so all run at once, whatever -parallel says.
	check(t, testhost.Together(catalogue(), func(c chapter) error {
		t.Run(c.name, func(t *testing.T) { c.play(t, &played, &passed) })
		return nil
	}))
	t.Logf("%d faults in the catalogue, %d played, %d diagnosed correctly", total, played.Load(), passed.Load())
}

// play builds a site for the first fault that -run selects, and a new one after a failure.
func (c chapter) play(t *testing.T, played, passed *atomic.Int64) {
	var s *site
	closeSite := func() {
		if s != nil {
			s.close(t)
			s = nil
		}
	}
	defer closeSite()
	for _, f := range c.faults {
		ok := t.Run(f.name, func(t *testing.T) {
			played.Add(1)
			t.Cleanup(func() {
				if t.Failed() {
					s.report(t)
				}
			})
			start := time.Now()
			if s == nil {
				s = &site{layout: c.layout}
				s.open(t)
				s.awaitHealth(t)
				t.Logf("the site is ready after %s", time.Since(start).Round(time.Second))
			}
			f.play(t, s)
			passed.Add(1)
		})
		if !ok {
			closeSite()
		}
	}
}

func (f fault) play(t *testing.T, s *site) {
	f.do(t, s)
	check(t, testhost.Together(f.lost, s.wantLoss))
	said := make([][]httpapi.Finding, len(s.hosts))
	check(t, testhost.Together(f.first, func(want finding) (err error) {
		said[want.host], err = f.awaitFinding(s.hosts[want.host], want)
		return err
	}))
	for _, want := range f.first {
		t.Logf("host%d: %s", want.host, describe(said[want.host][:1]))
		for _, found := range said[want.host] {
			check(t, s.hosts[want.host].runAdvice(found.Fix))
		}
	}
	check(t, testhost.Together(f.notes, s.awaitNote))
	check(t, testhost.Together(f.lost, s.wantLoss)) // again, now that the hosts have noticed
	for _, r := range f.told {
		whySays(1, cmp.Or(r.from, testhost.Router)+" "+r.to, r.words)(t, s)
	}
	if f.command != "" {
		f.cure(t, s, said[f.first[0].host])
	}
	if f.undo != nil {
		f.undo(t, s)
		s.awaitHealth(t)
	}
}

// awaitFinding waits until a host's first finding is the wanted one, and returns its problems. No advice on the way may be one that
// could split the cluster.
func (f fault) awaitFinding(h *host, want finding) (found []httpapi.Finding, _ error) {
	var harmful error
	err := testhost.Await(findingLimit, fmt.Sprintf("%q of %s first on host%d", want.words, want.check, want.host), func() (err error) {
		if found, err = h.doctor(); err != nil {
			return err
		}
		if text := describe(found); strings.Contains(text, "cluster recover") || (strings.Contains(text, "leave --force") && !f.identityLost) {
			harmful = fmt.Errorf("harmful advice on host%d:\n%s", want.host, text)
		}
		if !isProblem(found[0]) || found[0].Check != want.check || !strings.Contains(found[0].Message, want.words) || (f.alone && len(problems(found)) > 1) {
			return errors.New("\n" + describe(problems(found)))
		}
		return nil
	})
	return problems(found), errors.Join(err, harmful)
}

func (s *site) awaitNote(want finding) error {
	return testhost.Await(findingLimit, fmt.Sprintf("the note %q of %s on host%d", want.words, want.check, want.host), func() error {
		found, err := s.hosts[want.host].doctor()
		found = slices.DeleteFunc(found, func(f httpapi.Finding) bool { return f.Check != want.check })
		if !slices.ContainsFunc(found, func(f httpapi.Finding) bool {
			return f.Level == httpapi.LevelInfo && strings.Contains(f.Message, want.words)
		}) {
			return errors.Join(err, errors.New(describe(found)))
		}
		return nil
	})
}

// cure runs the commands that doctor advises for the cause: in the findings of the first one's check, and those for the firewall.
func (f fault) cure(t *testing.T, s *site, found []httpapi.Finding) {
	h, command := s.hosts[f.first[0].host], regexp.MustCompile(f.command)
	if !command.MatchString(found[0].Fix) {
		t.Fatalf("the advice %q has no command like %s", found[0].Fix, command)
	}
	var ran []string
	for _, one := range found {
		if line := command.FindString(one.Fix); line != "" && (one.Check == found[0].Check || one.RunIn != "") && !slices.Contains(ran, line) {
			t.Logf("host%d$ %s", h.Number, line)
			h.Await(t, line) // a host can be removed only after a long silence
			ran = append(ran, line)
		}
	}
	check(t, testhost.Await(limit, "the cure", func() error {
		return errors.Join(h.healthy(), testhost.Together(f.lost, func(r route) error {
			if f.undo == nil && r.to == toCache().to { // it went with its host
				return nil
			}
			return s.works(r)
		}))
	}))
}

func (s *site) awaitHealth(t testing.TB) {
	t.Helper()
	check(t, testhost.Await(limit, "the routes", func() error { return testhost.Together([]route{toDB(), toCache(), toService(), toOutside()}, s.works) }))
	check(t, testhost.Together(s.hosts[1:], func(h *host) error {
		return testhost.Await(limit, "a healthy host", func() error {
			if s.layout.hosts < 3 {
				return h.healthy()
			}
			return h.healthy("3 of 3 etcd members")
		})
	}))
}

// healthy returns an error if doctor finds a problem, or lacks one of the given notes.
func (h *host) healthy(notes ...string) error {
	found, err := h.doctor()
	if err != nil {
		return err
	}
	if bad := problems(found); len(bad) > 0 {
		return fmt.Errorf("host%d:\n%s", h.Number, describe(bad))
	}
	for _, note := range notes {
		if !strings.Contains(describe(found), note) {
			return fmt.Errorf("host%d does not say %q", h.Number, note)
		}
	}
	return nil
}

func (h *host) doctor() (found []httpapi.Finding, _ error) {
	out, err := h.Try("timeout 60 dnet doctor --format json") // an error among the findings sets the exit status
	if json.Unmarshal([]byte(out), &found) != nil || len(found) == 0 {
		return nil, errors.Join(errors.New("doctor has no findings"), err)
	}
	return found, nil
}

// isProblem reports whether a finding is an error or a warning, other than that the test keeps the hosts' files in memory.
func isProblem(f httpapi.Finding) bool {
	return (f.Level == httpapi.LevelError || f.Level == httpapi.LevelWarning) && !strings.Contains(f.Message, "the state is stored in memory")
}

func problems(found []httpapi.Finding) []httpapi.Finding {
	return slices.DeleteFunc(slices.Clone(found), func(f httpapi.Finding) bool { return !isProblem(f) })
}

func describe(found []httpapi.Finding) string {
	var lines []string
	for _, f := range found {
		lines = append(lines, fmt.Sprintf("%s %s: %s (fix: %s)", f.Level, f.Check, f.Message, f.Fix))
	}
	return strings.Join(lines, "\n")
}

// fetch downloads a page over the route.
func (s *site) fetch(r route) error {
	h, script := s.hosts[0], "busybox timeout 3 busybox wget -q -Y off -O /dev/null http://"+r.to
	if r.from != "" && s.docker {
		h, script = s.hosts[1], "docker exec "+r.from+" busybox sh -c '"+script+"'"
	} else if r.from != "" {
		h, script = s.hosts[1], "dnet exec "+r.from+" -- "+script
	}
	_, err := h.Try(script)
	return err
}

// why returns the outcome of dnet why for the route, and its whole answer.
func (s *site) why(r route) (outcome, text string, _ error) {
	from := r.from
	if from == "" {
		from = testhost.Router
	}
	text, err := s.hosts[1].Try("dnet why --format json " + from + " " + r.to)
	var e httpapi.Explanation
	if err == nil {
		err = json.Unmarshal([]byte(text), &e)
	}
	text = e.Outcome
	for _, step := range e.Steps {
		text += "\n\t" + step.Where + ": " + step.What
	}
	return e.Outcome, text + "\n\t" + e.Next, err
}

// works returns an error unless the route works, and why says so.
func (s *site) works(r route) error {
	if err := s.fetch(r); err != nil {
		return err
	}
	outcome, text, err := s.why(r)
	if err == nil && outcome != httpapi.OutcomeArrives {
		err = fmt.Errorf("%q reaches %s, and why says %s", r.from, r.to, text)
	}
	return err
}

// wantLoss waits until the route is broken. From then on, why gets no time to notice.
func (s *site) wantLoss(r route) error {
	err := testhost.Await(findingLimit, "the loss of "+r.to, func() error {
		if s.fetch(r) == nil {
			return errors.New("it answers")
		}
		return nil
	})
	if err != nil {
		return err
	}
	outcome, text, err := s.why(r)
	if err == nil && (outcome == httpapi.OutcomeArrives || !strings.Contains(text, r.words)) {
		err = fmt.Errorf("%q does not reach %s; want %q, and why says %s", r.from, r.to, r.words, text)
	}
	return errors.Join(err, s.hosts[1].runAdvice(text))
}

// documentedFaults returns the check that names each documented fault, by cause. README.md has the faults that doctor names, and
// the troubleshooting page those that only why finds.
func documentedFaults(t *testing.T) map[string]string {
	t.Helper()
	rows := make(map[string]string)

	readme, err := os.ReadFile("README.md")
	check(t, err)
	for _, row := range regexp.MustCompile("(?m)^\\|[^|]*\\| ([^|]+) \\| `([a-z-]+)` \\|[^|]+\\|$").FindAllStringSubmatch(string(readme), -1) {
		rows[row[1]] = row[2]
	}

	page, err := os.ReadFile("../../docs/operations/troubleshooting.md")
	check(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Faults by symptom\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, row := range regexp.MustCompile(`(?m)^\|[^|\n]*\| ([^|\n]+) \|[^|\n]+\|$`).FindAllStringSubmatch(section, -1) {
		if row[1] != "Cause" {
			rows[row[1]] = "why"
		}
	}

	return rows
}

// Each fault of the catalogue has a row with the check that names it, and there are no other rows.
func TestFaultsAreDocumented(t *testing.T) {
	rows := documentedFaults(t)
	causes := make(map[string]bool)
	for _, c := range catalogue() {
		for _, f := range c.faults {
			causes[f.cause] = true
			if by := slices.Concat(f.first, f.notes, []finding{{check: "why"}})[0].check; rows[f.cause] != by {
				t.Errorf("no row has the cause %q with the check %s", f.cause, by)
			}
		}
	}
	for cause := range rows {
		if !causes[cause] {
			t.Errorf("the catalogue lacks the documented fault %q", cause)
		}
	}
}
