package mounted

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestWhatMakesAMountData changes a host's copy of a mount. A service may leave behind only a mount that has nothing but copies.
func TestWhatMakesAMountData(t *testing.T) {
	for script, hasOnlyCopies := range map[string]bool{
		"":                                    true,
		"mkdir -p conf/empty/deeper":          true,
		"touch conf/" + TemporaryPrefix + "x": true,
		"echo more >>conf/a":                  false,
		"echo more >>conf/sub/b":              false,
		"rm conf/sub/b":                       false,
		"touch conf/new":                      false,
		"ln -s a conf/link":                   false,
		"mkdir -p conf/x/y; touch conf/x/y/z": false,
	} {
		p := newPair(t)
		p.sh(p.project, "mkdir -p conf/sub; echo a >conf/a; echo b >conf/sub/b")
		p.copy("conf", "")
		p.sh(p.host, script)

		for _, directory := range []string{p.host, p.project} { // the project's directory may have changed since
			root := filepath.Join(p.host, "conf")
			report, err := p.store.Scan(Query{Project: "app", Directory: directory, Compared: []string{root}, StopsAtData: true})
			p.check(err)

			if got := report.Trees[root].HasOnlyCopies(); got != hasOnlyCopies {
				t.Errorf("after %q, in the project %s, the mount has only copies: %t", script, directory, got)
			}
		}
	}
}

// TestLateWriteToAReplacedFileIsKept has a container write to a file that it has opened before the release.
func TestLateWriteToAReplacedFileIsKept(t *testing.T) {
	p := newPair(t)
	p.sh(p.project, "mkdir conf; echo old | tee conf/state conf/unused")
	p.copy("conf", "")
	open, err := os.OpenFile(filepath.Join(p.host, "conf/state"), os.O_WRONLY|os.O_APPEND, 0)
	p.check(err)

	p.sh(p.project, "echo new | tee conf/state conf/unused conf/added")
	b, _ := p.compare("conf")
	for i := range b.Changes {
		b.Changes[i].IsShared = true
	}
	p.stage(b)
	_, err = p.install("conf")
	p.check(err)

	_, err = open.WriteString("saved\n")
	p.check(err)
	p.check(open.Close())

	kept, err := p.store.ReleaseHeld(Release{Project: "app", Directory: p.host})
	p.check(err)
	p.has("cat conf/state "+strings.Join(kept, " ")+"; ls -A", "new old saved conf")
}

func TestInstallStopsAtAFileThatHasChangedSinceTheScan(t *testing.T) {
	for script, want := range map[string]string{"echo own >conf/a": "own", "echo own >conf/new": "old own", "echo own >conf/sub": "old own"} {
		p := newPair(t)
		p.sh(p.project, "mkdir conf; echo old >conf/a")
		p.copy("conf", "")

		p.sh(p.project, "mkdir conf/sub; echo next | tee conf/a conf/new")
		b, _ := p.compare("conf")
		p.stage(b)
		p.sh(p.host, script)

		if _, err := p.install("conf"); err == nil {
			t.Errorf("after %q, the files are installed", script)
		}
		p.has("cat conf/*", want)
	}
}

func TestTreesAreSameOnlyIfKnownToBe(t *testing.T) {
	newTree := func(change func(*Tree, *Entry)) Tree {
		tree, entry := Tree{}, Entry{Kind: File, Sum: "a", Size: 1}
		change(&tree, &entry)
		tree.Entries = map[string]Entry{".": entry}
		return tree
	}
	plain := newTree(func(*Tree, *Entry) {})
	large, unreadable := newTree(func(t *Tree, _ *Entry) { t.TooLarge = true }), newTree(func(_ *Tree, e *Entry) { e.Unreadable = true })

	for name, pair := range map[string][2]Tree{
		"both are missing":         {},
		"the first is too large":   {large, plain},
		"the second is too large":  {plain, large},
		"the first is unreadable":  {unreadable, plain},
		"the second is unreadable": {plain, unreadable},
		"the second has others":    {plain, newTree(func(t *Tree, _ *Entry) { t.HasOthers = true })},
		"they differ":              {plain, newTree(func(_ *Tree, e *Entry) { e.Sum = "b" })},
	} {
		if SameTrees(pair[0], pair[1]) {
			t.Errorf("the trees are the same although %s", name)
		}
	}
	if !SameTrees(plain, plain) {
		t.Error("a tree differs from itself")
	}
}

func TestFilesReadAlikeOnlyForTheSameUsers(t *testing.T) {
	file := func(sum string, mode fs.FileMode, uid, gid int) Entry {
		return Entry{Kind: File, Sum: strings.Repeat(sum, 64), Mode: mode, UID: uid, GID: gid}
	}

	for _, test := range []struct {
		one, other Entry
		want       bool
	}{
		{file("a", 0o644, 1, 1), file("a", 0o444, 2, 2), true},
		{file("a", 0o640, 1, 1), file("a", 0o640, 1, 1), true},
		{file("a", 0o644, 1, 1), file("b", 0o644, 1, 1), false},
		{file("a", 0o644, 1, 1), file("a", 0o640, 1, 1), false},
		{file("a", 0o640, 1, 1), file("a", 0o640, 2, 1), false},
		{file("a", 0o640, 1, 1), file("a", 0o640, 1, 2), false},
	} {
		if got := test.one.ReadsLike(test.other); got != test.want {
			t.Errorf("%+v reads like %+v: %t", test.one, test.other, got)
		}
	}
}

func TestAudienceOfFilesAndDirectories(t *testing.T) {
	for entry, want := range map[Entry]audience{
		{}:                             allUsers,
		{Kind: File, Mode: 0o604}:      allUsers,
		{Kind: File, Mode: 0o641}:      alsoGroup,
		{Kind: File, Mode: 0o611}:      onlyOwner,
		{Kind: Directory, Mode: 0o701}: allUsers,
		{Kind: Directory, Mode: 0o714}: alsoGroup,
		{Kind: Directory, Mode: 0o744}: onlyOwner,
	} {
		if got := entry.audience(); got != want {
			t.Errorf("a %s with mode %o has the audience %d, want %d", entry.Kind, entry.Mode, got, want)
		}
	}
}

// TestSummaryKeepsEachAttribute checks that no file's attributes get lost in a run of other files.
func TestSummaryKeepsEachAttribute(t *testing.T) {
	for _, other := range []Run{{Mode: 1}, {UID: 1}, {GID: 1}, {Unchanged: true}, {Source: "a"}, {EndsWithSum: true}, {Marks: []Mark{{}}}} {
		if (Run{}).hasSameAttributes(other) {
			t.Errorf("%+v joins a run without attributes", other)
		}
	}
}
