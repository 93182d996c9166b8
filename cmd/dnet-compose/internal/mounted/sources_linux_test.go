package mounted

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/moby/sys/mountinfo"
)

func TestSourceKeepsTheTimeOfItsLastRealChange(t *testing.T) {
	p := newPair(t)
	root := filepath.Join(p.host, "file")
	p.sh(p.host, "echo old >file; touch -d @2000 file")
	_, err := p.install("file")
	p.check(err)

	for _, test := range []struct {
		script string
		want   int64
	}{
		{"echo old >file; touch -d @3000 file", 2000},
		{"touch -d @1000 file", 1000},
		{"echo new >file; touch -d @3000 file", 3000},
	} {
		p.sh(p.host, test.script)

		sources := p.store.DescribeSources(SourceQuery{Directory: p.host, Roots: []string{root}})
		if got := sources.Entries[root].Modified.Unix(); got != test.want {
			t.Errorf("after %q, the file has changed at %d, want %d", test.script, got, test.want)
		}
	}
}

func TestSourceAtTheLimitHasAnID(t *testing.T) {
	p := newPair(t)
	p.sh(p.host, fmt.Sprintf("truncate --size %d file", maxComparedBytes))

	if noCache.describeSource(filepath.Join(p.host, "file")).ContentID() == "" {
		t.Error("the file has no ID, and so equals every other of its size")
	}
}

// Containers that have started before such a change are recreated.
func TestEditsInACheckoutAreNoted(t *testing.T) {
	p := newPair(t)
	root := filepath.Join(p.project, "conf")
	p.sh(p.project, "mkdir conf other; touch conf/edited conf/forgotten other/file")
	for _, name := range []string{"conf", "other"} {
		p.stage(Batch{Directory: p.project, Changes: RecordOriginals(p.scan(p.project, name, nil), name)})
	}

	before := time.Now().Truncate(time.Second)
	p.stage(Batch{Directory: p.project, Edited: []string{root + "/edited"}, Forgotten: []string{root + "/forgotten"}})

	changes := p.store.DescribeSources(SourceQuery{Directory: p.project, Roots: []string{root, p.project + "/other"}}).LastChanges
	if len(changes) != 1 || changes[root].Name != "edited" || changes[root].Time.Before(before) {
		t.Errorf("the last changes are %v", changes)
	}
	if entries := p.scan(p.project, "conf", nil).Trees["conf"].Entries; entries["forgotten"].Unchanged || !entries["edited"].Unchanged {
		t.Errorf("the mount has %+v", entries)
	}
}

// The test's own process stands for the container.
func TestReplacedSourceIsFound(t *testing.T) {
	p := newPair(t)
	p.mountSmallDisk("disk")
	disk := filepath.Join(p.host, "disk")

	p.sh(disk, `mkdir container kept moved; echo old >deleted; touch container/deleted; mkdir container/kept container/moved
		for name in kept moved deleted; do mount --bind $name container/$name; done`)
	t.Cleanup(func() { p.sh(disk, "umount container/*") })
	p.sh(disk, "touch kept/new; mv moved old; mkdir moved; rm deleted; echo newer >deleted")

	for name, want := range map[string]Kind{"kept": "", "moved": Directory, "deleted": File, "unmounted": ""} {
		use := Use{PID: os.Getpid(), Root: filepath.Join(disk, name), Target: filepath.Join(disk, "container", name)}

		old := p.store.DescribeSources(SourceQuery{Directory: p.host, Uses: []Use{use}}).Replaced[use]
		if old.Kind != want || (want == File && old.Size != int64(len("old\n"))) {
			t.Errorf("in the place of %s, the container sees %+v", name, old)
		}
	}
}

func TestMountIsFoundByItsTargetOrItsOnlyNamesake(t *testing.T) {
	mounts := []*mountinfo.Info{{Mountpoint: "/"}, {Mountpoint: "/run/key"}, {Mountpoint: "/a/conf"}, {Mountpoint: "/b/conf"}}

	for target, want := range map[string]*mountinfo.Info{"/b/conf": mounts[3], "/var/run/key": mounts[1], "/c/conf": nil, "/other": nil} {
		if got := findMount(mounts, target); got != want {
			t.Errorf("the mount at %s is %+v, want %+v", target, got, want)
		}
	}
}

func TestSourceIsReplacedOnlyIfItsOwnFileSystemSaysSo(t *testing.T) {
	p := newPair(t)
	p.sh(p.host, "mkdir -p disk/conf disk/old decoy; ln -s ../disk/conf decoy/old")
	disk := &mountinfo.Info{Major: 8, Minor: 1, Root: "/", Mountpoint: p.host + "/disk"}

	// In all but the last, /old leads to the present source.
	hostMounts := []*mountinfo.Info{
		{Major: 8, Minor: 2, Root: "/", Mountpoint: p.host + "/decoy"},
		{Major: 9, Minor: 1, Root: "/", Mountpoint: p.host + "/decoy"},
		{Major: 8, Minor: 1, Root: "/part", Mountpoint: p.host + "/decoy"},
		disk,
	}

	for _, test := range []struct {
		mounted, source string
		want            bool
	}{
		{"/conf", "conf", false},
		{"/old", "conf", true},
		{"/conf//deleted", "conf", true},
		{"/unknown", "conf", false},
		{"/", "conf", false},
		{"/old", "missing", false},
	} {
		mount := &mountinfo.Info{Major: 8, Minor: 1, Root: test.mounted}
		if got := isReplaced(mount, hostMounts, filepath.Join(disk.Mountpoint, test.source)); got != test.want {
			t.Errorf("a mount of %s has lost the source %s: %t", test.mounted, test.source, got)
		}
	}
}
