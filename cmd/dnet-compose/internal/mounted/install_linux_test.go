package mounted

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// installEdited copies the mount "conf" with edited changes. It runs a script on the host between Stage and Install.
func (p *pair) installEdited(edit func(*Change), script string) error {
	b, _ := p.compare("conf")
	for i := range b.Changes {
		edit(&b.Changes[i])
	}
	p.stage(b)

	p.sh(p.host, script)
	_, err := p.install("conf")

	return err
}

func TestInstallKeepsWhatAppearsAfterTheScan(t *testing.T) {
	for name, test := range map[string]struct {
		release, late, want string
		isShared, fails     bool
	}{
		"a file for a new file":      {release: "echo 2 >new", late: "echo own >new", want: "a:1 d/b:1 new:own", fails: true},
		"a file for a new directory": {release: "echo 2 >a; mkdir new", late: "echo own >new", want: "a:1 d/b:1 new:own", fails: true},
		"the wanted directory":       {release: "mkdir new; echo 2 >new/c", late: "mkdir new", want: "a:1 d/b:1 new/c:2"},
		"beside a deleted directory": {release: "rm -r d", late: "echo own >c", want: "a:1 c:own"},
		"in a deleted directory":     {release: "rm -r d", late: "echo own >d/c", want: "a:1 d/c:own", fails: true},
		"an upload in a deleted one": {release: "rm -r d; echo 2 >a", late: "echo own >d/c", want: "a:2 d/c:own", isShared: true},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			p.sh(p.project, "mkdir -p conf/d; echo 1 | tee conf/a conf/d/b")
			p.copy("conf", "")
			p.sh(p.project, "cd conf; "+test.release)

			err := p.installEdited(func(c *Change) { c.IsShared = test.isShared }, "cd conf; "+test.late)
			if (err != nil) != test.fails {
				t.Errorf("Install returns %v", err)
			}
			p.has("cd conf; grep -r . | sort", test.want)
		})
	}
}

func TestInstallClosesEveryDirectory(t *testing.T) {
	p := newPair(t)
	p.sh(p.project, "mkdir -p deep/er/conf/a deep/er/conf/b; chmod 750 deep; chmod 710 deep/er")
	p.copy("deep/er/conf", "")

	p.sh(p.project, "chmod 700 deep/er/conf/*")
	p.copy("deep/er/conf", "")
	p.has("stat -c %a deep deep/er deep/er/conf/*", "750 710 700 700")
}

func TestPurgeLeavesNoVersionOfAFile(t *testing.T) {
	p := newPair(t)
	for _, version := range []string{"1", "2"} {
		p.sh(p.project, "mkdir -p conf; echo secret >>conf/key; echo "+version+" >conf/a")
		p.copy("conf", "")
	}
	_, err := p.store.Pin("app", "second", filepath.Join(p.host, "conf"), nil)
	p.check(err)

	p.sh(p.project, "rm conf/key")
	p.check(p.installEdited(func(c *Change) { c.Purges = c.Operation == Delete }, ""))

	p.has("grep -rl secret . ../../state || true", "")
	p.keeps("cat replaced/*/conf/a pinned/second/*/a", "1 2")
}

func TestOldFilesAreKeptByWhatHappenedToThem(t *testing.T) {
	p := newPair(t)
	p.sh(p.project, "mkdir conf; cd conf; echo 1 | tee replaced deleted; ln -s nowhere link")
	p.copy("conf", "")

	p.sh(p.project, "cd conf; echo 2 >replaced; rm deleted link")
	p.copy("conf", "")
	p.keeps("ls deleted/*/conf; echo and; ls replaced/*/conf", "deleted link and replaced")
}

func TestDirectoryThatAppearsAboveMustBeClosedEnough(t *testing.T) {
	p := newPair(t)
	p.sh(p.host, "mkdir -m 700 closed; mkdir -m 750 equal; mkdir -m 755 open; touch file; chmod 600 file")

	for name, isAccepted := range map[string]bool{"closed": true, "equal": true, "open": false, "file": false} {
		err := createAbove(Change{Path: filepath.Join(p.host, name), Is: Entry{Kind: Directory, Mode: 0o750}})
		if (err == nil) != isAccepted {
			t.Errorf("%s gives %v", name, err)
		}
	}
}

func TestSyncReachesTheLastOfManyFiles(t *testing.T) {
	directory, err := openDirectory(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer directory.Close() //nolint:errcheck // nothing is written

	if err := directory.syncAll(append(slices.Repeat([]string{"."}, 40), "missing")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a missing file gives %v", err)
	}
}

func TestClaimsAndPinsNeedNoHardLinks(t *testing.T) {
	p := newPair(t)
	p.sh(p.host, "mkdir conf; echo 1 >conf/a")

	p.check(kerneltest.WithoutHardLinks(func() error {
		for _, name := range []string{"first", "second"} {
			owners, err := ClaimDirectory(Claim{Directory: p.host, Projects: []string{name}})
			if !slices.Equal(owners, []string{"first"}) || err != nil {
				t.Errorf("the %s claim gives %q, %v", name, owners, err)
			}
			if _, err := p.store.Pin("app", name, filepath.Join(p.host, "conf"), nil); err != nil {
				return err
			}
		}

		return nil
	}))

	p.keeps("cat pinned/*/*/a", "1 1")
}

func TestEvictionRemovesTheOldestVersions(t *testing.T) {
	p := newPair(t)
	p.sh(p.host, `for i in $(seq 10 21); do mkdir $i; echo $i >$i/a; done; echo key >10/key
		for i in *; do touch -d 2020-01-$i $i; done`)

	// A command that loses a file must not become the newest one.
	p.check(evictReplaced(p.host, nil))
	p.has("cat */*; ls -t | tail -n 1", "key 12 13 14 15 16 17 18 19 20 21 10")

	p.sh(p.host, fmt.Sprintf("truncate --size %d 21/a", maxReplacedBytes+1))
	p.check(evictReplaced(p.host, usedPaths{filepath.Join(p.host, "15/a")}))
	p.has("ls */*", "15/a 21/a")
}

func TestPinHasItsOwnVersionOfAFileWithTheSameTime(t *testing.T) {
	p := newPair(t)
	for _, version := range []string{"1", "2"} {
		p.sh(p.host, "mkdir -p conf; echo "+version+" >conf/a; echo same >conf/b; touch -d 2020-01-01 conf/*")
		_, err := p.store.Pin("app", version, filepath.Join(p.host, "conf"), nil)
		p.check(err)
	}
	p.keeps("cat pinned/*/*/[ab]", "1 same 2 same")

	p.check(p.store.Unpin("app", "1", nil))
	p.keeps("cat pinned/*/*/[ab]", "2 same")
}

func TestPinOfAWritableMountHasNoData(t *testing.T) {
	p := newPair(t)
	p.sh(p.project, "mkdir -p conf/d conf/gone; echo 1 | tee conf/same conf/edited conf/deleted conf/d/a conf/gone/a")
	p.copy("conf", "")
	p.sh(p.host, "cd conf; echo own | tee edited upload; rm -r deleted gone")

	set := PinSet{Project: "app", Directory: p.host, Roots: map[string]string{}}
	for version, name := range map[string]string{"directory": "conf", "same": "conf/same", "edited": "conf/edited"} {
		set.Roots[version] = filepath.Join(p.host, name)
		set.Shared = append(set.Shared, set.Roots[version])
	}
	p.check(p.store.UpdatePins(PinUpdate{PinSet: set, Keep: []string{"directory", "same", "edited"}}))

	pins := p.store.FindPins(set)
	if pins["edited"].Exists {
		t.Error("a container's own file is pinned")
	}
	p.has("cat "+pins["same"].Path, "1")
	p.has("cd "+pins["directory"].Path+"; grep -r . | sort; find * -lname "+omittedTarget, "d/a:1 same:1 deleted edited gone")
}

func TestPinHasMountPointsForWhatItSkips(t *testing.T) {
	p := newPair(t)
	p.sh(p.host, "mkdir -p conf/data; echo secret | tee conf/key conf/data/db")

	root := filepath.Join(p.host, "conf")
	set := PinSet{Project: "app", Roots: map[string]string{"first": root}, Skipped: []string{root, root + "/data", root + "/key", root + "/late"}}
	checkHoles := func(when string) {
		if holes := p.store.FindPins(set)["first"].Holes; !slices.Equal(holes, []string{"data", "key"}) {
			t.Errorf("%s, the mount points are %q", when, holes)
		}
	}

	checkHoles("without a copy")
	p.check(p.store.UpdatePins(PinUpdate{PinSet: set, Keep: []string{"first"}}))
	p.sh(p.host, "touch conf/late")
	checkHoles("with a copy")
	p.keeps("cd pinned/first/*/; ls; cat key; ls data", "data key")
}

func TestStateStaysWhereEarlierReleasesHaveIt(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", "/home/user/state")

	want := "/home/user/state/dnet/compose"
	if os.Geteuid() == 0 {
		want = "/var/lib/dnet-compose"
	}
	if got := NewStore().State; got != want {
		t.Errorf("the state is in %s, want %s", got, want)
	}

	// Hosts may share a home directory. Root's state survives a change of the host name.
	project := strings.Repeat("a", 100)
	for state, parent := range map[string]string{"/var/lib/dnet-compose": "projects", "/home/user": "projects@web"} {
		store := &Store{State: state, Host: "web"}
		if got, want := store.projectState(project), filepath.Join(state, parent, project); got != want {
			t.Errorf("the project's state is in %s, want %s", got, want)
		}
	}
}

func TestProjectHasNoCommitOfAnUnrelatedRepository(t *testing.T) {
	p := newPair(t)
	top := filepath.Dir(p.project)
	head := p.sh(top, `export GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_NOSYSTEM=1; git init -q; touch .profile; git add .profile
		git -c user.name=test -c user.email=test@example.com commit -qm dotfiles; git rev-parse HEAD`)

	for directory, want := range map[string]string{top: head, p.project: ""} {
		if got := ReadCommit(t.Context(), directory); got != want {
			t.Errorf("%s has the commit %q, want %q", directory, got, want)
		}
	}
}
