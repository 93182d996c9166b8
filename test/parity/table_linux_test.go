package parity

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

var settle = flag.Duration("settle", 15*time.Second, "how long the twins may differ after a change")

// trial tests one row of the table, or several rows that only work together. Three permanent containers, the witnesses,
// observe it: "near" on the first host and "far" on the second, both on the network "net", and "stranger" on the second
// host, on the network "other".
type trial struct {
	// rows names the Compose key or Docker flag that the trial tests. Further ones may follow after ", ", given by their
	// last word.
	rows string
	// with names the value that the trial tests, if the key or flag has several trials.
	with  string
	steps []step
	// names are looked up in each container, in addition to the names that Docker lists.
	names string
	// shows matches a fact on the bridge site that proves that the setting took effect. Scripts add the facts "prints LINE"
	// and "fails".
	shows string
	// since is the first Docker version whose bridge supports the setting.
	since int

	// mended is true if release 0.5.0 differed from the bridge in this trial.
	mended bool
	// refused matches the error with which the overlay fails.
	refused string
	// differs matches all expected differences. doctor is a text that dnet doctor must then print on the first host.
	differs, doctor string
	// onlyIn, if set, is the only Docker version in which the difference occurs.
	onlyIn int
	// note is the manual's explanation of the refusal or the difference.
	note string
	// before28 matches further differences with a Docker before 28. doctorBefore28 is the text that doctor must print for
	// them.
	before28, doctorBefore28 string
	// from29, if set, changes what is expected of Docker 29 and later.
	from29 func(*trial)
}

// step is a script for site.run.
type step struct {
	where  place
	script string
}

func table() []trial {
	return slices.Concat(runTrials(), portTrials(), createTrials(), optionTrials(), networkTrials(),
		serviceTrials(), attachmentTrials(), composeNetworkTrials(), verbTrials())
}

// entries returns the full name of each row.
func (r trial) entries() []string {
	all := strings.Split(r.rows, ", ")
	for i := 1; i < len(all); i++ {
		all[i] = all[0][:strings.LastIndexAny(all[0], " .")+1] + all[i]
	}
	return all
}

func (r trial) name() string {
	return strings.Join(regexp.MustCompile(`\w+`).FindAllString(strings.TrimPrefix(r.entries()[0], "docker ")+" "+r.with, -1), "-")
}

func (r trial) verdict() string {
	switch {
	case r.refused != "":
		return "refused"
	case r.differs != "":
		return "different"
	case r.mended:
		return "mended"
	}
	return "equal"
}

func countRows(trials []trial) map[string]int {
	counts := make(map[string]int)
	for _, r := range trials {
		counts["rows"] += len(r.entries())
		counts[r.verdict()] += len(r.entries())
	}
	return counts
}

func TestTable(t *testing.T) {
	kerneltest.NeedLong(t)
	testhost.Reserve(t, 3)
	testhost.UseDocker(t)
	w := newTwins(t)
	check(t, w.each(func(s *site) error {
		_, err := s.play([]step{
			{first, "start near --label witness=1 --network net"},
			{second, "start far --label witness=1 --network net; start stranger --label witness=1 --network other"},
		})
		return err
	}))
	var passed []trial
	for _, r := range table() {
		if r.since > w.docker {
			t.Logf("%s needs Docker %d", r.name(), r.since)
			continue
		}
		if r.onlyIn != 0 && r.onlyIn != w.docker {
			r.differs = ""
		}
		if w.docker < 28 && r.before28 != "" {
			r.differs, r.doctor = strings.TrimPrefix(r.differs+"|"+r.before28, "|"), cmp.Or(r.doctorBefore28, r.doctor)
		}
		if w.docker >= 29 && r.from29 != nil {
			r.from29(&r)
		}
		var leftovers error
		t.Run(r.name(), func(t *testing.T) {
			defer func() { leftovers = w.each((*site).clear) }()
			r.play(t, w)
			passed = append(passed, r)
		})
		check(t, leftovers)
	}
	n := countRows(passed)
	t.Logf("%d rows passed: %d equal, %d mended, %d refused, %d different", n["rows"], n["equal"], n["mended"], n["refused"], n["different"])
}

// play runs steps until one fails. It returns "prints LINE" for each line of their output, followed by "fails" if a step has failed.
func (s *site) play(steps []step) (facts []string, _ error) {
	for _, step := range steps {
		out, err := s.run(step.where, step.script)
		if err != nil {
			return append(facts, "fails"), err
		}
		for line := range strings.Lines(out) {
			facts = append(facts, "prints "+strings.Join(strings.Fields(line), " "))
		}
	}
	return facts, nil
}

func (r trial) play(t *testing.T, w *twins) {
	var saidOnBridge, saidOnOverlay []string
	var refusal error
	err := w.each(func(s *site) (err error) {
		if s.overlay {
			saidOnOverlay, refusal = s.play(r.steps)
		} else {
			saidOnBridge, err = s.play(r.steps)
		}
		return err
	})
	if err != nil && r.shows != "fails" {
		t.Fatalf("on the bridge: %v", err)
	}
	if refusal != nil {
		t.Logf("on the overlay: %v", refusal)
	}
	if r.refused != "" && (refusal == nil || !regexp.MustCompile(r.refused).MatchString(refusal.Error())) {
		t.Fatalf("want the refusal %q", r.refused)
	}
	check(t, testhost.Await(*settle, "the twins to agree", func() error {
		bridge, overlay, err := w.survey(strings.Fields(r.names))
		if err != nil {
			return err
		}
		return r.judge(w, append(bridge, saidOnBridge...), append(overlay, saidOnOverlay...))
	}))
	if r.doctor != "" {
		if said, _ := w.overlay.run(first, "dnet doctor"); !strings.Contains(said, r.doctor) { // an error among the findings sets the exit status
			t.Fatalf("doctor does not say %q:\n%s", r.doctor, said)
		}
	}
}

func (r trial) judge(w *twins, bridge, overlay []string) error {
	if len(without(bridge, r.shows)) == len(bridge) {
		return fmt.Errorf("the bridge does not show %q, but:\n%s", r.shows, strings.Join(bridge, "\n"))
	}
	if r.refused != "" {
		return nil
	}
	found := differences(bridge, overlay)
	unexpected := without(found, r.differs)
	if r.differs != "" && len(unexpected) == len(found) {
		return errors.Join(fmt.Errorf("no difference is like %q", r.differs), wantNone(found))
	}
	if w.docker < 28 {
		unexpected = without(unexpected, hostWideDNS)
	}
	return wantNone(unexpected)
}

// hostWideDNS matches a difference that all rows have with a Docker before 28: containers resolve the names of all networks.
const hostWideDNS = `^\+\S+ resolves .* to \S+(@\S+|\.)$`
