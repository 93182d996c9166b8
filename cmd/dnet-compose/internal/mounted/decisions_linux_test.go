package mounted

import (
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// The paths of the mount "conf" in a sketch.
const (
	sketchedSource = "/checkout/conf"
	sketchedCopy   = "/srv/app/conf"
)

// sketch describes a mount without any file on disk: what the project has, what dnet has last written to the host, and what the host
// has now. Each is a list of words: "file=contents", "directory/", "link>target" or "socket|".
type sketch struct {
	project, recorded, host string
	// adjust changes the reports afterwards.
	adjust func(*sketchedMount)
}

// sketchedMount has the reports of a sketch.
type sketchedMount struct {
	project, host         *Report
	projectTree, hostTree Tree
}

func parseSketchedEntries(words string) map[string]Entry {
	entries := map[string]Entry{".": {Kind: Directory, Mode: 0o755}}

	for word := range strings.FieldsSeq(words) {
		i := strings.LastIndexAny(word, "=/>|")
		entry := Entry{Kind: map[byte]Kind{'=': File, '/': Directory, '>': Link, '|': Special}[word[i]], Mode: 0o755, Sum: word[i+1:]}
		entry.Modified = time.Unix(1000, 0)
		entries[word[:i]] = entry
	}

	return entries
}

func (s sketch) buildReports() (project, host *Report) {
	checkout := Checkout{HostName: "laptop", Project: "app", Directory: "first clone"}
	m := sketchedMount{
		project:     &Report{Directory: "/checkout", Checkout: checkout, Parents: map[string]Entry{}},
		host:        &Report{Directory: "/srv/app", Parents: map[string]Entry{"/srv/app": {Kind: Directory, Mode: 0o755}}},
		projectTree: Tree{Real: sketchedSource, Entries: parseSketchedEntries(s.project), Identities: map[string]string{".": "first inode"}},
		hostTree:    Tree{Real: sketchedCopy, Entries: parseSketchedEntries(s.host), Marks: map[string][]Mark{}},
	}

	for name, recorded := range parseSketchedEntries(s.recorded) {
		m.hostTree.Marks[name] = []Mark{{Checkout: checkout, Version: recorded.version(), Identity: m.projectTree.Identities[name]}}
		if m.hostTree.Entries[name] == recorded {
			recorded.Unchanged, recorded.Source = true, recorded.fingerprint()
			m.hostTree.Entries[name] = recorded
		}
	}

	if s.adjust != nil {
		s.adjust(&m)
	}
	m.project.Trees = map[string]Tree{"conf": m.projectTree}
	m.host.Trees = map[string]Tree{"conf": m.hostTree}

	return m.project, m.host
}

func (t Tree) editEntry(name string, edit func(*Entry)) {
	entry := t.Entries[name]
	edit(&entry)
	t.Entries[name] = entry
}

// lockEntry makes an entry one that the login may not read.
func (t Tree) lockEntry(name string) {
	t.editEntry(name, func(e *Entry) { e.Unreadable, e.Unchanged, e.Sum = true, false, "" })
}

// listDecisions returns the changes of a difference other than records, and then the files that it lists, with the reasons.
func listDecisions(d Difference) string {
	var decisions []string
	add := func(verb string, paths ...string) {
		for _, path := range paths {
			decisions = append(decisions, verb+" "+relative(sketchedCopy, path))
		}
	}

	for _, c := range d.Changes {
		switch {
		case c.Purges:
			add("purge", c.Path)
		case c.SetsAside:
			add("overwrite", c.Path)
		case c.Operation != Record:
			add(string(c.Operation), c.Path)
		}
	}

	add("conflict", d.Conflicts...)
	add("obstacle", d.Obstacles...)
	add("keep", d.Kept...)
	add("untracked", d.Untracked...)
	add("missing", d.Missing...)
	add("forget", d.Forgotten...)
	add("outdated", d.Denied.Update...)
	add("unread", d.Denied.CompareThere...)
	add("unwritable", d.Denied.Write...)

	return strings.Join(decisions, ", ")
}

// decisionCase is a sketch with the result of listDecisions.
type decisionCase struct {
	name, project, recorded, host string
	adjust                        func(*sketchedMount)
	want                          string
}

func checkDecisions(t *testing.T, isShared bool, tests []decisionCase) {
	t.Helper()

	for _, test := range tests {
		project, host := sketch{test.project, test.recorded, test.host, func(m *sketchedMount) {
			m.projectTree.IsShared = isShared
			if test.adjust != nil {
				test.adjust(m)
			}
		}}.buildReports()

		if got := listDecisions(Compare(project, host, "conf")); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestDecisionsInAReadOnlyMount(t *testing.T) {
	commitFirstVersion := func(m *sketchedMount) {
		m.project.git.committed = map[fileVersion]bool{{path: sketchedSource + "/a", version: Entry{Kind: File, Sum: "1"}.version()}: true}
	}
	closeInProject := func(m *sketchedMount) { m.projectTree.editEntry("a", func(e *Entry) { e.Mode = 0o600 }) }
	closeOnHost := func(m *sketchedMount) {
		m.hostTree.editEntry("a", func(e *Entry) { e.Mode, e.Unchanged, e.Source = 0o600, false, "" })
	}

	checkDecisions(t, false, []decisionCase{
		{"changed in the project", "a=2", "a=1", "a=1", nil, "copy a"},
		{"changed on the host", "a=1", "a=1", "a=own", nil, "keep a"},
		{"changed in both", "a=2", "a=1", "a=own", nil, "overwrite a, conflict a"},
		{"deleted on the host", "a=1 b=1", "a=1 b=1", "b=1", nil, "copy a"},
		{"unrecorded", "a=2", "", "a=1", nil, "overwrite a, conflict a"},
		{"unrecorded, from the history", "a=2", "", "a=1", commitFirstVersion, "copy a"},
		{"edited into an old version", "a=3", "a=2", "a=1", commitFirstVersion, "overwrite a, conflict a"},
		{"the host's directory in the way", "a=2", "a=1", "a/ a/own=1", nil, "obstacle a"},
		{"the host's socket in the way", "a=2", "a=1", "a|", nil, "obstacle a"},
		{"the host's file for a directory", "d/ d/a=1", "d/ d/a=1", "d=own", nil, "keep d"},
		{"the host's file for a changed directory", "d/ d/a=2", "d/ d/a=1", "d=own", nil, "overwrite d, copy d/a, conflict d"},
		{"closed in the project", "a=1", "a=1", "a=1", closeInProject, "copy a"},
		{"closed on the host", "a=1", "a=1", "a=1", closeOnHost, "keep a"},
	})
}

func TestDecisionsInAWritableMount(t *testing.T) {
	giveAway := func(m *sketchedMount) { m.hostTree.editEntry("a", func(e *Entry) { e.UID, e.Unchanged = 33, false }) }
	addUploads := func(m *sketchedMount) { m.hostTree.HasOthers = true }
	lockDirectory := func(m *sketchedMount) { m.hostTree.lockEntry("d/e") }

	checkDecisions(t, true, []decisionCase{
		{"new in the project", "a=1 b=1", "b=1", "b=1", nil, "copy a"},
		{"given to the container's user", "a=2", "a=1", "a=1", giveAway, "copy a"},
		{"changed on the host", "a=1", "a=1", "a=own", nil, ""},
		{"changed in both", "a=2", "a=1", "a=own", nil, "overwrite a, conflict a"},
		{"deleted on the host", "a=1 b=1", "a=1 b=1", "b=1", nil, ""},
		{"deleted beside uploads", "a=1", "a=1", "", addUploads, ""},
		{"deleted on the host, and changed", "a=2 b=1", "a=1 b=1", "b=1", nil, "overwrite a, conflict a"},
		{"emptied on the host", "a=1 b=1", "a=1 b=1", "", nil, "copy a, copy b"},
		{"a deleted directory", "b=2 d/ d/a=1", "b=1 d/ d/a=1", "b=1", nil, "copy b"},
		{"a deleted directory gets a file", "b=1 d/ d/a=1 d/new=1", "b=1 d/ d/a=1", "b=1", nil, "copy d, copy d/new"},
		{"deleted in the project", "a=1", "a=1 b=1 c=1 d=1", "a=own b=own d=1", nil, "delete d, forget b, forget c"},
		{"a directory that may have data", "", "d/ d/e/", "d/ d/e/", lockDirectory, "forget d/e, unread d/e"},
	})
}

func TestDecisionsOnWhatTheProjectLacks(t *testing.T) {
	const tree, nested = "d/ d/a=1", "d/ d/e/ d/e/a=1"

	cloneAgain := func(m *sketchedMount) { m.project.Checkout.Directory = "second clone" }
	untrack := func(m *sketchedMount) { m.project.git.untracked = map[string]bool{sketchedSource + "/d/a": true} }
	cloneUntracked := func(m *sketchedMount) { cloneAgain(m); untrack(m) }
	makeWritable := func(m *sketchedMount) { m.host.Writable = []string{sketchedCopy + "/d/a"} }
	withhold := func(m *sketchedMount) { m.projectTree.Withheld = []string{"d/a"} }
	ignore := func(m *sketchedMount) { m.project.git.ignored = map[string]bool{sketchedSource + "/d/a": true} }
	mountWhole := func(m *sketchedMount) { m.projectTree.IsWhole = true }

	checkDecisions(t, false, []decisionCase{
		{"deleted", "", tree, tree, nil, "delete d, delete d/a"},
		{"deleted in another clone", "", tree, tree, cloneAgain, "delete d, delete d/a"},
		{"edited", "", tree, "d/ d/a=own", nil, "keep d/a"},
		{"writable", "", tree, tree, makeWritable, "keep d/a"},
		{"an empty directory", "", "d/ d/e/", "d/ d/e/", nil, "delete d, delete d/e"},
		{"a mount point that a clone lacks", "", "d/ d/e/", "d/ d/e/", cloneAgain, ""},
		{"beside uploads", "", nested, nested, func(m *sketchedMount) { m.hostTree.Occupied = []string{"d/e"} }, "delete d/e/a"},

		{"untracked, and deleted", "", tree, tree, untrack, "delete d, delete d/a"},
		{"untracked, and never in this clone", "", tree, tree, cloneUntracked, "untracked d/a"},
		{"untracked, and in this clone too", "d/ d/a=2", tree, tree, cloneUntracked, "copy d/a"},

		{"withheld", "", tree, tree, withhold, "delete d, purge d/a"},
		{"withheld, and edited", "", tree, "d/ d/a=own", withhold, "keep d/a"},
		{"withheld, and writable", "", tree, tree, func(m *sketchedMount) { withhold(m); makeWritable(m) }, "keep d/a"},
		{"ignored", "", tree, tree, ignore, "delete d, delete d/a"},
		{"in the whole directory", "", tree, tree, mountWhole, "delete d, delete d/a"},
		{"ignored in the whole directory", "", tree, tree, func(m *sketchedMount) { ignore(m); mountWhole(m) }, "delete d, purge d/a"},

		{"a recreated source", "", tree, tree, func(m *sketchedMount) { m.projectTree.Identities["."] = "second inode" }, "missing ."},
		{"another machine's source", "", tree, tree, func(m *sketchedMount) { m.project.Checkout.HostName = "desktop" }, "missing ."},
		{"a source without an identity", "", tree, tree, func(m *sketchedMount) {
			m.projectTree.Identities["."], m.hostTree.Marks["."][0].Identity = "", ""
		}, "missing ."},
	})
}

func TestDecisionsOnUnreadableCopies(t *testing.T) {
	lock := func(m *sketchedMount) { m.hostTree.lockEntry("a") }
	lockAndTouch := func(m *sketchedMount) {
		lock(m)
		m.projectTree.editEntry("a", func(e *Entry) { e.Modified = e.Modified.Add(time.Hour) })
	}

	checkDecisions(t, false, []decisionCase{
		{"changed", "a=2", "a=1", "a=1", lock, "outdated a"},
		{"only touched", "a=1", "a=1", "a=1", lockAndTouch, "unread a"},
		{"unrecorded", "a=1", "", "a=1", lock, "unread a"},
		{"unrecorded, and older", "a=1", "", "a=1", lockAndTouch, "outdated a"},
		{"a directory", "a/ a/b=1", "a/ a/b=1", "a/", lock, "unread a"},
	})
}

func TestLoginNeedsTheRightToChangeADirectory(t *testing.T) {
	const login, group, stranger = 1000, 100, 2000

	// actAs gives the directory d an owner and a mode on the host, and another mode in the project if closes is true.
	actAs := func(user, uid, gid int, mode fs.FileMode, closes bool) func(*sketchedMount) {
		return func(m *sketchedMount) {
			m.host.UID, m.host.Groups = user, []int{group}
			m.host.Parents["/srv/app"] = Entry{Kind: Directory, Mode: 0o755, UID: login}
			m.hostTree.editEntry("d", func(e *Entry) { e.UID, e.GID, e.Mode = uid, gid, mode })
			if closes {
				m.projectTree.editEntry("d", func(e *Entry) { e.Mode = 0o700 })
			}
		}
	}

	checkDecisions(t, false, []decisionCase{
		{"its own", "d/ d/a=1", "d/", "d/", actAs(login, login, 0, 0o700, false), "copy d/a"},
		{"its own, read-only", "d/ d/a=1", "d/", "d/", actAs(login, login, 0, 0o577, false), "copy d/a, unwritable d"},
		{"its group's", "d/ d/a=1", "d/", "d/", actAs(login, stranger, group, 0o770, false), "copy d/a"},
		{"its group's, read-only", "d/ d/a=1", "d/", "d/", actAs(login, stranger, group, 0o757, false), "copy d/a, unwritable d"},
		{"a new subdirectory", "d/ d/e/", "d/", "d/", actAs(login, stranger, 0, 0o755, false), "copy d/e, unwritable d"},
		{"the mode of its own", "d/", "d/", "d/", actAs(login, login, 0, 0o755, true), "copy d"},
		{"the mode of another's", "d/", "d/", "d/", actAs(login, stranger, 0, 0o777, true), "copy d, unwritable d"},
		{"the mode, as root", "d/", "d/", "d/", actAs(0, stranger, 0, 0o755, true), "copy d"},
	})
}

func TestOversizedMountDiffersByKindSizeOrTime(t *testing.T) {
	for name, edit := range map[string]func(*Entry){
		"nothing": func(*Entry) {},
		"kind":    func(e *Entry) { e.Kind = Link },
		"size":    func(e *Entry) { e.Size++ },
		"time":    func(e *Entry) { e.Modified = e.Modified.Add(-time.Hour) },
	} {
		project, host := sketch{"a=", "", "a=", func(m *sketchedMount) {
			m.projectTree.TooLarge = true
			m.hostTree.editEntry("a", edit)
		}}.buildReports()

		if got := Compare(project, host, "conf").TooLarge; got != (name != "nothing") {
			t.Errorf("if the copy differs in %s, the mount is refused: %t", name, got)
		}
		if sum := project.Trees["conf"].Checksum(sketchedSource, nil); sum != "" {
			t.Errorf("a mount whose files were not read has the checksum %s", sum)
		}
	}
}

func TestMovedMountGetsEachFileOnce(t *testing.T) {
	project, from := sketch{"a=2 b=1 c=1 locked=1", "a=1 b=1 c=1", "a=1 b=1 c=own", func(m *sketchedMount) {
		m.projectTree.IsShared = true
		m.projectTree.lockEntry("locked")
	}}.buildReports()
	to := &Report{Directory: from.Directory, Parents: from.Parents, Trees: map[string]Tree{"conf": {Real: sketchedCopy}}}

	var got []string
	for _, c := range CompareMoved(project, from, to, "conf").Changes {
		got = append(got, string(c.Operation)+" "+relative(sketchedCopy, c.Path)+"="+c.Was.Sum)
	}

	// The container's version of c must not count as a copy.
	if want := []string{"copy a=1", "record .=", "record b=1", "record c=1"}; !slices.Equal(got, want) {
		t.Errorf("the changes are %q, want %q", got, want)
	}
}

func TestRollbackOfAWritableMountKeepsData(t *testing.T) {
	const (
		pinned   = "a=1 d/ edited=1 gone/ gone/a=1 link>1 omitted>" + omittedTarget + " same=1"
		deployed = "a=2 d/ link>2 new/ new/a=2 omitted=2 same=1"
		want     = "copy a, copy gone, copy gone/a, copy link, delete new, delete new/a, conflict edited"
	)

	colleague := Checkout{HostName: "desktop", Project: "app"}
	project, host := sketch{pinned, deployed + " edited=2", deployed + " edited=own", func(m *sketchedMount) {
		m.projectTree.editEntry("d", func(e *Entry) { e.Mode = 0o700 })
		m.hostTree.editEntry("a", func(e *Entry) { e.UID, e.GID = 33, 34 })
		m.hostTree.Marks["a"] = slices.Insert(m.hostTree.Marks["a"], 0, Mark{Checkout: colleague, Version: m.projectTree.Entries["a"].version()})
	}}.buildReports()

	d := CompareWithPin(project.Trees["conf"], host, "conf")
	if got := listDecisions(d); got != want || len(d.Changes) != 6 {
		t.Fatalf("got %q in %d changes, want %q", got, len(d.Changes), want)
	}

	if c := d.Changes[0]; c.Is.UID != 33 || c.Is.GID != 34 || c.Mark.Checkout != colleague {
		t.Errorf("a file loses its owner, or the checkout that has deployed the version: %+v", c)
	}
	if c := d.Changes[2]; c.Mark.Checkout != project.Checkout {
		t.Errorf("a file without a record does not get the mount's checkout: %+v", c)
	}
}

func TestEditsInACheckoutGoByTheRecordOrElseByTime(t *testing.T) {
	_, host := sketch{recorded: "a=1 b=1", host: "a=1 b=old c=new"}.buildReports()
	tree := host.Trees["conf"]
	isNew := func(e Entry) bool { return e.Sum == "new" }

	if got := namesBelow(sketchedCopy, tree.ListEdits(isNew)); !slices.Equal(got, []string{"b", "c"}) {
		t.Errorf("a recorded mount has the edits %q", got)
	}

	tree.Marks = nil
	if got := namesBelow(sketchedCopy, tree.ListEdits(isNew)); !slices.Equal(got, []string{"c"}) {
		t.Errorf("an unrecorded mount has the edits %q", got)
	}
}

func TestEachOpenDirectoryIsNamedWithANewFile(t *testing.T) {
	const deployed = "d/ d/a=1 e/ e/a=1"

	project, host := sketch{deployed + " d/b=1", deployed, deployed, func(m *sketchedMount) {
		for _, name := range []string{"d", "e"} { // someone has opened them on the host
			m.projectTree.editEntry(name, func(e *Entry) { e.Mode = 0o700 })
			m.hostTree.editEntry(name, func(e *Entry) { e.Unchanged = false })
		}
	}}.buildReports()

	want := []Exposure{
		{Directory: sketchedCopy + "/d", Chmod: "go-rwx", File: sketchedCopy + "/d/b", IsNew: true},
		{Directory: sketchedCopy + "/e", Chmod: "go-rwx", File: sketchedCopy + "/e/a"},
	}
	if got := Compare(project, host, "conf").Exposures; !slices.Equal(got, want) {
		t.Errorf("the exposures are %+v, want %+v", got, want)
	}
}

func TestNewParentsAreAsClosedAsTheProjects(t *testing.T) {
	closed := Entry{Kind: Directory, Mode: 0o550, UID: 7, GID: 7}

	for uid, want := range map[int]Entry{0: closed, 1000: {Kind: Directory, Mode: 0o700, UID: defaultID, GID: defaultID}} {
		project, host := sketch{project: "a=1", adjust: func(m *sketchedMount) {
			m.project.Parents["/checkout"] = closed
			m.host.UID, m.host.Parents = uid, map[string]Entry{"/srv": {Kind: Directory, Mode: 0o777}}
			m.hostTree = Tree{Real: sketchedCopy}
		}}.buildReports()

		if got := Compare(project, host, "conf").Parents; !slices.Equal(got, []Change{{Operation: Write, Path: "/srv/app", Is: want}}) {
			t.Errorf("user %d creates %+v, want %+v", uid, got, want)
		}
	}
}

func TestParentOfTwoMountsIsClosedForBoth(t *testing.T) {
	var b Batch
	for _, mode := range []fs.FileMode{0o750, 0o705} {
		b.Add(Difference{Parents: []Change{{Path: "/srv/app", Is: Entry{Kind: Directory, Mode: mode}}}})
	}

	if len(b.Parents) != 1 || b.Parents[0].Is.Mode != 0o700 {
		t.Errorf("the batch creates %+v", b.Parents)
	}
}

func TestBatchWithAnyWorkIsNotEmpty(t *testing.T) {
	changes, paths := []Change{{}}, []string{"/srv/app/a"}

	for _, b := range []Batch{{Changes: changes, Edited: paths}, {Changes: changes, Forgotten: paths}, {Edited: paths}, {Forgotten: paths}} {
		if b.IsEmpty() {
			t.Errorf("%+v is empty", b)
		}
	}
}

func TestPackedRecordsArriveUnchanged(t *testing.T) {
	project, host := sketch{"a=1 b=1 c=1 d=1", "", "a=1 b=1 c=1 d=1", func(m *sketchedMount) {
		m.projectTree.editEntry("b", func(e *Entry) { e.Mode = 0o700 })
		m.hostTree.Summary = &Summary{}
	}}.buildReports()
	b := Batch{Changes: Compare(project, host, "conf").Changes}

	// As after a move of data, a record may be for another version than the one that the host has described.
	host.Trees["conf"].editEntry("d", func(e *Entry) { e.Sum = "own" })

	var store Store
	store.rememberSummarized(host.Trees["conf"])
	packed := b.Pack(host)
	arrived, err := store.unpackRecords(packed)
	if err != nil {
		t.Fatal(err)
	}

	describeRecords := func(changes []Change) (lines []string) {
		for _, c := range changes {
			lines = append(lines, strings.Join([]string{filepath.Base(c.Path), c.Was.fingerprint(), c.Is.fingerprint(), c.Mark.Version}, " "))
		}
		return slices.Sorted(slices.Values(lines))
	}
	if got, want := describeRecords(slices.Concat(packed.Changes, arrived)), describeRecords(b.Changes); !slices.Equal(got, want) {
		t.Errorf("the host records %q, want %q", got, want)
	}
}
