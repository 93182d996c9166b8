package mounted

import (
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"testing"
)

// newRelocatedReports returns the reports of a checkout of the user 501, and of root on a host, for a mount that has the key "mount".
func newRelocatedReports(name string, inProject, onHost map[string]Entry) (project, host *Report) {
	project = &Report{
		Directory: "/app",
		Parents:   map[string]Entry{"/app": {Kind: Directory, Mode: 0o755, UID: 501}},
		Trees:     map[string]Tree{"mount": {Real: "/app" + name, Entries: inProject}},
	}
	project.MarkAsRelocated()

	return project, &Report{Directory: "/srv", Groups: []int{0}, Trees: map[string]Tree{"mount": {Real: "/srv" + name, Entries: onHost}}}
}

func TestMountOfARelocatedCheckoutLeavesItsDirectoryClosed(t *testing.T) {
	for name, want := range map[string]fs.FileMode{"": 0o700, "/conf": 0o755} {
		project, host := newRelocatedReports(name, map[string]Entry{".": {Kind: Directory, Mode: 0o755}}, nil)

		if got := project.forHost(host, "mount").Trees["mount"].Entries["."].Mode; got != want {
			t.Errorf("/srv%s gets the mode %o, want %o", name, got, want)
		}
	}
}

func TestOwnersAndModesOfARelocatedCheckoutsCopies(t *testing.T) {
	entry := func(kind Kind, mode fs.FileMode, owner int) Entry {
		return Entry{Kind: kind, Mode: mode, UID: owner, GID: owner}
	}

	for _, test := range []struct {
		name            string
		login           int
		file, old, want Entry
	}{
		{"a new file", 0, entry(File, 0o666, 501), Entry{}, entry(File, 0o644, 0)},
		{"a link", 0, entry(Link, 0o777, 501), Entry{}, entry(Link, 0o777, 0)},
		{"a container's file", 0, entry(File, 0o644, 501), entry(File, 0o660, 33), entry(File, 0o664, 33)},
		{"a file for a link", 0, entry(File, 0o644, 501), entry(Link, 0o777, 0), entry(File, 0o644, 0)},
		{"another user's file, without sudo", 7, entry(File, 0o644, 501), entry(File, 0o644, 33), entry(File, 0o644, 7)},
	} {
		host := Report{UID: test.login, Groups: []int{99, test.login}}
		if got := host.adopt(test.file, test.old); got != test.want {
			t.Errorf("%s becomes %+v, want %+v", test.name, got, test.want)
		}
	}
}

func TestPrivateFilesAreThoseThatAContainersUserCannotRead(t *testing.T) {
	file := func(mode fs.FileMode, sum string) Entry { return Entry{Kind: File, Mode: mode, Sum: sum} }

	inProject := map[string]Entry{
		".": {Kind: Directory, Mode: 0o755}, "open": file(0o644, ""), "key": file(0o600, ""), "link": {Kind: Link},
		"closed": {Kind: Directory, Mode: 0o700}, "closed/key": file(0o600, ""),
		"opened-there": file(0o600, ""), "closed-there": file(0o644, ""), "closed-here": file(0o600, ""), "replaced": file(0o600, "new"),
	}
	onHost := map[string]Entry{
		"opened-there": file(0o644, ""), "closed-there": file(0o600, ""), "replaced": file(0o644, "old"),
		"closed-here": {Kind: File, Mode: 0o644, Unchanged: true},
	}
	project, host := newRelocatedReports("/conf", inProject, onHost)

	got := strings.Join(slices.Sorted(maps.Keys(PrivateFiles(project, host, "mount"))), " ")
	if want := "mount/closed mount/closed-here mount/closed-there mount/key mount/replaced"; got != want {
		t.Errorf("the private files are %q, want %q", got, want)
	}
}

func TestEmptyDirectoryKeepsOnlyWhatWasSetForAContainer(t *testing.T) {
	for original, want := range map[Entry]string{
		{Kind: Directory, Mode: 0o775, UID: 501, GID: 20}: "755 0:0",
		{Kind: Directory, Mode: 0o755, UID: 0, GID: 20}:   "755 0:0",
		{Kind: Directory, Mode: 0o750, UID: 33, GID: 34}:  "750 33:34",
		{Kind: Directory, Mode: 0o777, UID: 501, GID: 20}: "777 0:0",
	} {
		project, host := newRelocatedReports("/data", map[string]Entry{".": original}, nil)

		changes := CompareEmpty(project, host, "mount").Changes
		if len(changes) != 1 || fmt.Sprintf("%o %d:%d", changes[0].Is.Mode, changes[0].Is.UID, changes[0].Is.GID) != want {
			t.Errorf("%+v gives %+v, want %s", original, changes, want)
		}
	}
}
