package mounted

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestWhichCheckoutsCountAsOne(t *testing.T) {
	own := CheckoutID{HostID: "1", HostName: "a", Project: "app", Directory: "x"}

	for other, want := range map[CheckoutID]bool{
		{HostID: "1", HostName: "a", Project: "app", Directory: "y"}:  true,
		{HostID: "1", HostName: "a", Project: "shop", Directory: "x"}: true,
		{HostID: "1", HostName: "b", Project: "app", Directory: "y"}:  true,
		{HostName: "a", Project: "app", Directory: "y"}:               true,
		{HostID: "1", HostName: "a", Project: "shop", Directory: "y"}: false,
		{HostID: "2", HostName: "a", Project: "app", Directory: "y"}:  false,
		{HostID: "2", HostName: "b", Project: "app", Directory: "x"}:  false,
		{HostName: "b", Project: "app", Directory: "y"}:               false,
	} {
		if own.isSame(other) != want || other.isSame(own) != want {
			t.Errorf("%+v is the same checkout: %t", other, !want)
		}
	}
}

func TestMarkReplacesOnlyItsPredecessor(t *testing.T) {
	newMark := func(host, project, directory, version string) Mark {
		return Mark{Checkout: CheckoutID{HostName: host, Project: project, Directory: directory}, Version: version}
	}
	added := newMark("a", "app", "x", "1")
	others := []Mark{newMark("b", "app", "x", "1"), newMark("a", "shop", "x", "1"), newMark("a", "app", "x", "2")}

	got := withMark(append([]Mark{newMark("a", "app", "y", "1")}, others...), added)
	if want := append(others, added); !slices.Equal(got, want) {
		t.Errorf("the marks are %+v, want %+v", got, want)
	}
}

func TestOriginalsAreRecordedOnceForEachCheckout(t *testing.T) {
	p := newPair(t)
	p.sh(p.project, "mkdir -p conf/.git; touch conf/a conf/b conf/.git/HEAD")

	record := func(report *Report, want string) {
		t.Helper()
		changes := RecordOriginals(report, "conf")
		p.stage(Batch{Directory: p.project, Changes: changes})

		var names []string
		for _, change := range changes {
			names = append(names, relative(p.project, change.Path))
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%q are recorded, want %q", got, want)
		}
	}

	record(p.scan(p.project, "conf", []string{"conf"}), "") // data

	report := p.scan(p.project, "conf", nil)
	report.Trees["conf"].Entries["b"] = Entry{Kind: File, Unreadable: true}
	record(report, "conf conf/a")
	record(p.scan(p.project, "conf", nil), "conf/b")

	p.sh(p.project, "chmod 600 conf/a")
	record(p.scan(p.project, "conf", nil), "conf/a")

	report = p.scan(p.project, "conf", nil)
	report.Checkout.Project = "shop"
	record(report, "conf conf/a conf/b")
}

func TestMarksTellWhatAHostHasEditedOrDeleted(t *testing.T) {
	p := newPair(t)
	p.sh(p.host, "touch equal edited half-equal half-edited unscanned")

	list := checksumList{Files: map[string]fileRecord{}}
	tree := describeNamed(p.host, []string{"equal", "edited", "half-equal", "half-edited"}, nil)
	present := tree.Entries["equal"].fingerprint()

	// A record has two fingerprints after an interrupted change.
	for name, fingerprints := range map[string][]string{
		"equal": {present}, "edited": {"old"}, "deleted": {"old"},
		"half-equal": {"old", present}, "half-edited": {"old", "new"}, "half-deleted": {"old", "new"},
		"unscanned": {present}, "data/deleted": {"old"}, "../sibling": {"old"},
	} {
		list.Files[pathKey(filepath.Join(p.host, name))] = fileRecord{Host: fingerprints, Marks: []Mark{{}}}
	}

	// A writable mount is itself among the skipped paths, and may be inside another.
	tree = list.annotate(tree, []string{filepath.Dir(p.host), p.host, p.host + "/data"})

	if got, want := strings.Join(slices.Sorted(maps.Keys(tree.Marks)), " "), "deleted edited equal half-equal"; got != want {
		t.Errorf("%q have marks, want %q", got, want)
	}
	if len(tree.Identities) != 1 || tree.Identities["."] == "" {
		t.Errorf("the directories have the identities %q", tree.Identities)
	}
}

// Without its record, a file that a container has deleted would come back.
func TestOnlyDeletedOriginalsAreForgotten(t *testing.T) {
	p := newPair(t)
	p.sh(p.host, "touch original")
	original := fileRecord{Marks: []Mark{{Original: true}}}
	list := checksumList{Files: map[string]fileRecord{
		pathKey(p.host + "/original"):         original,
		pathKey(p.host + "/deleted-original"): original,
		pathKey(p.host + "/deleted-copy"):     {Marks: []Mark{{}}},
	}}

	list.forgetDeletedOriginals()

	if got := strings.Join(slices.Sorted(maps.Keys(list.listRecordsBelow(p.host))), " "); got != "deleted-copy original" {
		t.Errorf("the list has %q", got)
	}
}
