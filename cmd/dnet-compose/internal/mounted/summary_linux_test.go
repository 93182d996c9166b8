package mounted

import (
	"bytes"
	"encoding/gob"
	"errors"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"
)

// scanWithSummary scans the host's copy of a mount as a command does that has scanned the project. It returns the report as it arrives.
func (p *pair) scanWithSummary(project *Report, root string) (report Report, known map[string]Checksums) {
	q := p.newQuery(p.host, root, p.writable)
	q.Known = map[string]Checksums{q.Copied[0]: project.SumTrees()[root]}

	sent, err := p.store.Scan(q)
	p.check(err)
	sent.Trees = map[string]Tree{root: sent.Trees[q.Copied[0]]}

	var wire bytes.Buffer
	p.check(gob.NewEncoder(&wire).Encode(sent))
	p.check(gob.NewDecoder(&wire).Decode(&report))

	return report, project.SumTrees()
}

// checkSummary checks that a summary of the host's files leads to the same difference as their full description, and returns the report.
func (p *pair) checkSummary(project *Report, root string, want Difference) *Report {
	p.t.Helper()

	host, known := p.scanWithSummary(project, root)
	p.check(host.Expand(project, known))

	withoutTimes := func(d Difference) Difference {
		for _, changes := range []*[]Change{&d.Changes, &d.Parents, &d.Above} {
			*changes = slices.Clone(*changes)
			for i, change := range *changes {
				if (*changes)[i].Was.Modified = change.Was.Modified.UTC(); !change.Discards() {
					(*changes)[i].Was.Modified = time.Time{}
				}
			}
		}
		return d
	}
	if got := Compare(project, &host, root); !reflect.DeepEqual(withoutTimes(got), withoutTimes(want)) {
		p.t.Errorf("with a summary, the difference is\n%+v\nwant\n%+v", got, want)
	}

	return &host
}

func TestChangedFileCostsOnlyItsBucket(t *testing.T) {
	const files = 640

	p := newPair(t)
	p.sh(p.project, "mkdir conf; cd conf; for i in $(seq 640); do echo $i >$i; done; chmod +x 1?; ln -s 1 link")
	p.copy("conf", "")

	countDescribed := func() int {
		host, _ := p.scanWithSummary(p.scan(p.project, "conf", nil), "conf")
		if runs := len(host.Trees["conf"].Summary.Runs); runs > 3 {
			t.Errorf("files, programs and a link take %d runs", runs)
		}
		return len(host.Trees["conf"].Entries)
	}
	if described := countDescribed(); described != 1 {
		t.Errorf("the host describes %d entries of an equal tree, want only its top", described)
	}

	for _, change := range []struct{ directory, script, kept string }{
		{p.project, "echo new >conf/7", ""},
		{p.project, "chmod +x conf/8", ""},
		{p.project, "rm conf/9", ""},
		{p.host, "echo own >conf/100", "conf/100"},
	} {
		p.sh(change.directory, change.script)
		if described := countDescribed(); described < 2 || described > files/5 {
			t.Errorf("after %q, the host describes %d of %d entries", change.script, described, files)
		}
		p.copy("conf", change.kept)
	}
	p.has("cat conf/7 conf/100; test -x conf/8; test ! -e conf/9", "new own")
}

func TestSummaryThatDoesNotFitIsRefused(t *testing.T) {
	p := newPair(t)
	p.sh(p.project, "mkdir conf; touch conf/a conf/b")
	p.copy("conf", "")
	project := p.scan(p.project, "conf", nil)

	for name, damage := range map[string]func(*Summary){
		"too many":   func(s *Summary) { s.Runs[0].Count++ },
		"too few":    func(s *Summary) { s.Runs[0].Count-- },
		"negative":   func(s *Summary) { s.Runs[0].Count = -1 },
		"no buckets": func(s *Summary) { s.Buckets = nil },
		"many marks": func(s *Summary) { s.Runs[0].Marks = make([]Mark, maxMarks+1) },
	} {
		host, known := p.scanWithSummary(project, "conf")
		damage(host.Trees["conf"].Summary)
		if err := host.Expand(project, known); !errors.Is(err, errBadSummary) {
			t.Errorf("%s: got %v", name, err)
		}
	}

	host, _ := p.scanWithSummary(project, "conf")
	if err := host.Expand(project, nil); !errors.Is(err, errBadSummary) {
		t.Errorf("a summary that was not asked for: got %v", err)
	}

	unscanned := Batch{Directory: p.host, Records: map[string][]RecordRun{p.project: {{Count: 1}}}}
	if err := p.store.Stage(unscanned, nil); err == nil {
		t.Error("runs over a tree that the host has not scanned are accepted")
	}
}

func TestPinsShareUnchangedFiles(t *testing.T) {
	p := newPair(t)
	p.sh(p.host, "mkdir -p conf/deep; cd conf; for name in deep/same changed private touched; do echo old >$name; done")

	pin := func(version string) string {
		path, err := p.store.Pin("app", version, filepath.Join(p.host, "conf"), nil)
		p.check(err)
		return path
	}
	first := pin("1")
	p.sh(p.host, "cd conf; touch -r changed time; echo new >changed; touch -r time changed; rm time; chmod 600 private; touch -d 2020-01-01 touched")
	second := pin("2")

	const describe = "for name in deep/same changed private touched; do stat -c %h:%a $name; cat $name; done"
	if got, want := p.sh(second, describe), "2:644 old 1:644 new 1:600 old 1:644 old"; got != want {
		t.Errorf("the second pin has %q, want %q", got, want)
	}
	if got, want := p.sh(first, describe), "2:644 old 1:644 old 1:644 old 1:644 old"; got != want {
		t.Errorf("the first pin has %q, want %q", got, want)
	}

	p.sh(p.host, "echo edited >conf/deep/same")
	p.check(p.store.Unpin("app", "1", nil))
	if got := p.sh(second, "cat deep/same"); got != "old" {
		t.Errorf("after an edit of the original and the removal of the first pin, the second has %q", got)
	}
}
