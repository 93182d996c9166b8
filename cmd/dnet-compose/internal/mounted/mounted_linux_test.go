package mounted

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

// pair is a project's directory, and its copy on a host. A file "outside" is beside each.
type pair struct {
	t             *testing.T
	project, host string
	store         *Store
	hostID        string
	// writable are paths in the host's directory, and mounts in the project's. mounted is for Batch.Mounted.
	writable, mounts, mounted []string
	began                     time.Time
	// summary is the host's last report with a summary.
	summary *Report
}

func newPair(t *testing.T) *pair {
	top := t.TempDir()
	p := &pair{t: t, project: filepath.Join(top, "a/app"), host: filepath.Join(top, "b/app"), store: &Store{State: filepath.Join(top, "state")}}
	p.hostID = "first"
	p.began = time.Now()
	p.sh(top, "mkdir -p a/app b/outside; echo own >b/outside/file")
	t.Cleanup(p.store.Close)
	return p
}

func (p *pair) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

func (p *pair) sh(directory, script string) string {
	p.t.Helper()
	p.check(os.MkdirAll(directory, 0o755))
	cmd := exec.Command("sh", "-ec", "umask 022; "+script)
	cmd.Dir = directory
	out, err := cmd.CombinedOutput()
	if err != nil {
		p.t.Fatalf("%s: %v: %s", script, err, out)
	}
	return strings.Join(strings.Fields(string(out)), " ")
}

func (p *pair) newQuery(directory, root string, writable []string) Query {
	q := Query{Project: "app", HostID: p.hostID, Directory: directory, Copied: []string{filepath.Join(directory, root)}}
	for _, name := range p.mounts {
		q.Mounts = append(q.Mounts, filepath.Join(directory, name))
	}
	for _, name := range writable {
		q.Writable = append(q.Writable, filepath.Join(directory, name))
	}
	return q
}

func (p *pair) scan(directory, root string, writable []string) *Report {
	q := p.newQuery(directory, root, writable)
	report, err := p.store.Scan(q)
	p.check(err)
	report.Trees[root] = report.Trees[q.Copied[0]]
	return &report
}

func (p *pair) compare(root string) (Batch, Difference) {
	project, host := p.scan(p.project, root, nil), p.scan(p.host, root, p.writable)
	project.AskGit(p.t.Context(), host)
	d := Difference{Kept: Differing(project, host, root)}
	if Copies(project, host, root) {
		d = Compare(project, host, root)
		p.summary = p.checkSummary(project, root, d)

		// A conflict is left as it is, as without --overwrite-files.
		d.Kept = slices.Sorted(slices.Values(slices.Concat(d.Kept, d.Conflicts, d.Obstacles)))
		d.Changes = slices.DeleteFunc(d.Changes, func(c Change) bool { return c.SetsAside })
	}
	return p.newBatch(d), d
}

func (p *pair) newBatch(d Difference) Batch {
	p.began = p.began.Add(time.Second)
	b := Batch{Project: "app", Directory: Resolve(p.host), Began: p.began, Mounted: p.mounted}
	b.Add(d)
	return b
}

func (p *pair) stage(b Batch) {
	var contents bytes.Buffer
	p.check(b.Send(&contents))
	p.check(p.store.Stage(b, &contents))
}

func (p *pair) install(root string) (time.Time, error) {
	root = filepath.Join(p.host, root)
	replaced, err := p.store.Install(p.t.Context(), p.host, []string{root})
	p.store.Close()
	return replaced[root], err
}

// copy copies a mount, and checks that kept lists exactly the host's files that stay different. A second copy must have nothing to do.
func (p *pair) copy(root, kept string) (replaced time.Time) {
	p.t.Helper()
	b, d := p.compare(root)
	if got := strings.ReplaceAll(strings.Join(d.Kept, " "), p.host+"/", ""); got != kept {
		p.t.Errorf("keeps %q, want %q", got, kept)
	}
	if p.summary != nil {
		b = b.Pack(p.summary)
	}
	p.stage(b)
	replaced, err := p.install(root)
	p.check(err)
	if b, _ = p.compare(root); len(b.Changes) > 0 {
		p.t.Errorf("a second copy would do %+v", b.Changes)
	}
	return replaced
}

func (p *pair) has(script, want string) {
	p.t.Helper()
	if got := p.sh(p.host, script); got != want {
		p.t.Errorf("%s prints %q, want %q", script, got, want)
	}
}

func TestCopyFollowsTheProject(t *testing.T) {
	p := newPair(t)
	const list = `cd private; stat -c %a . ..; find conf -printf '%p:%y:%m:%l\n' | LC_ALL=C sort; grep -rh . conf | sort`
	p.sh(p.project, `chmod 750 .; mkdir -m 700 private; cd private; mkdir -p conf/sub conf/empty; cd conf
		echo 1 >a; echo 2 >sub/b; echo 3 >"$(printf 'odd\n\377')"; chmod 640 a; ln -s /etc/passwd link; mkfifo ../pipe`)
	p.copy("private/conf", "")
	p.has(list, p.sh(p.project, list))

	// Change the type of the entries: files and links become directories, and directories become files and links.
	p.sh(p.project, `cd private/conf; rm -r a sub link odd*; rmdir empty; mkdir a link; echo 4 >a/c; echo 5 >link/passwd; echo 6 >sub; ln -s sub empty`)
	p.copy("private/conf", "")
	p.has(list, p.sh(p.project, list))
	p.sh(p.project, "chmod 755 private/conf/sub")
	p.copy("private/conf", "")
	p.has("stat -c %a private/conf/sub ../../state ../../state/*.json; ls -A", "755 700 600 private")
}

func TestHostKeepsItsOwnFiles(t *testing.T) {
	p := newPair(t)
	p.sh(p.project, "mkdir -p conf/dir conf/state; for f in edited equal own deleted dir/a state/db; do echo old >conf/$f; done")
	p.sh(p.host, "mkdir conf; echo old >conf/equal; echo mine >conf/own")
	p.copy("conf", "conf/own")
	p.sh(p.host, "echo mine >conf/edited; echo mine >conf/deleted; echo mine >conf/dir/b")
	p.sh(p.project, "cd conf; rm -r deleted dir; for f in edited equal own state/db; do echo new >$f; done")
	p.writable = []string{"conf/state"}
	p.copy("conf", "conf/deleted conf/dir/b conf/edited conf/own conf/state/db")
	p.has("cd conf; grep -r . | sort", "deleted:mine dir/b:mine edited:mine equal:new own:mine state/db:old")

	p.sh(p.project, "echo newer >conf/equal")
	p.writable = []string{"."}
	p.copy("conf", "conf/deleted conf/dir/b conf/edited conf/equal conf/own conf/state/db")
}

func TestLinksLeadNoWriteOutside(t *testing.T) {
	for name, trap := range map[string]string{
		"the mount": "rm -r conf; ln -s ../outside conf", "a directory": "rm -r conf/sub; ln -s ../../outside conf/sub", "a file": "ln -sf ../../../outside/file conf/sub/file",
	} {
		for _, late := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " after the scan: ", late), func(t *testing.T) {
				p := newPair(t)
				p.sh(p.project, "mkdir -p conf/sub; echo own >conf/sub/file")
				p.copy("conf", "")
				p.sh(p.project, "echo new >conf/sub/file; echo new >conf/file; echo new >conf/sub/more")
				if !late {
					p.sh(p.host, trap)
				}
				b, _ := p.compare("conf")
				p.stage(b)
				if late {
					p.sh(p.host, trap)
				}
				_, _ = p.install("conf") // it may refuse
				p.has("cd ../outside; grep -r .", "file:own")
			})
		}
	}
}

func TestOldFileStaysWhole(t *testing.T) {
	p := newPair(t)
	p.sh(p.project, "echo old >file")
	first := p.copy("file", "")
	p.sh(p.project, "echo new >file")
	b, _ := p.compare("file")
	for _, contents := range []string{"ne", "bad\n"} {
		if err := p.store.Stage(b, strings.NewReader(contents)); err == nil {
			t.Errorf("%q is accepted", contents)
		}
		p.has("ls -A; cat file", "file old")
	}
	p.stage(b)
	p.has("cat file; echo mine >file", "old")
	if _, err := p.install("file"); err == nil {
		t.Error("a file is replaced that was edited after the scan")
	}
	p.has("cat file; echo old >file", "mine")
	if second := p.copy("file", ""); !second.After(first) || !p.copy("file", "").Equal(second) {
		t.Errorf("the file counts as replaced at %s, and then at %s", first, second)
	}
}

// mountSmallDisk gives a directory of the host a file system of its own.
func (p *pair) mountSmallDisk(name string) {
	kerneltest.RequireRoot(p.t)
	p.sh(p.host, "mkdir -p "+name+"; mount -t tmpfs -o size=64k,mode=755 tmpfs "+name)
	p.t.Cleanup(func() { p.sh(p.host, "umount "+name) })
}

func TestMountOnAnotherFileSystem(t *testing.T) {
	p := newPair(t)
	p.mountSmallDisk("conf")
	const list = `find conf -printf '%p:%y:%m:%U:%l\n' | LC_ALL=C sort; cat conf/sub/file`
	p.sh(p.project, "mkdir -p conf/sub; echo old >conf/sub/file; chown 7 conf/sub/file; ln -s sub conf/link")
	p.copy("conf", "")
	before := p.sh(p.project, list)
	p.has(list, before)

	p.sh(p.project, "head -c 100000 /dev/zero >conf/sub/file")
	b, _ := p.compare("conf")
	p.stage(b)
	if _, err := p.install("conf"); err == nil {
		t.Error("a full disk gives no error")
	}
	p.has(list, before)
}

// A directory that an interrupted copy has created must not count as the host's own.
func TestInterruptedCopyIsFinished(t *testing.T) {
	p := newPair(t)
	p.mountSmallDisk("conf")
	p.sh(p.project, "mkdir -p conf/sub; head -c 100000 /dev/zero >conf/sub/file; chown 7:7 conf/sub; chmod 550 conf/sub")
	b, _ := p.compare("conf")
	p.stage(b)
	if _, err := p.install("conf"); err == nil {
		t.Error("a full disk gives no error")
	}
	p.sh(p.project, "echo small >conf/sub/file")
	p.copy("conf", "")
	p.has("stat -c %a:%u:%g conf/sub; cat conf/sub/file", "550:7:7 small")
}

func TestNewDirectoryCountsAsReplaced(t *testing.T) {
	p := newPair(t)
	for _, test := range []struct {
		script   string
		replaced bool
	}{{"mkdir dist", false}, {"touch dist/a", false}, {"mv dist old; mkdir dist", true}} {
		p.sh(p.host, test.script)
		if replaced, err := p.install("dist"); err != nil || replaced.IsZero() == test.replaced {
			t.Errorf("after %s: %s, %v", test.script, replaced, err)
		}
	}
}

func TestOverridesAreNotCopied(t *testing.T) {
	p := newPair(t)
	p.sh(p.project, "echo '# Generated by dnet compose.' >compose.override.yaml; echo mine >compose.dnet.yaml")
	p.copy(".", "")
	p.has("ls -A", "compose.dnet.yaml")
}

func TestRefusals(t *testing.T) {
	p := newPair(t)
	p.sh(p.project, "mkdir conf; echo 1 >conf/file")
	project, host := p.scan(p.project, "conf", nil), p.scan(p.host, "conf", nil)
	host.UID = os.Geteuid() + 1
	if d := Compare(project, host, "conf"); !slices.Contains(d.Denied.Own, filepath.Join(p.project, "conf/file")) {
		t.Errorf("another user may set the owner: %+v", d)
	}
	p.sh(p.project, fmt.Sprintf("truncate --size %d conf/huge", MaxBytes))
	if b, d := p.compare("conf"); !d.TooLarge || b.Send(io.Discard) != nil || len(b.Changes) > 0 {
		t.Errorf("a mount beyond the limit gives %+v", d)
	}
}

// testdata/list-1.json is the first version of the list, as 0.7.0 writes it.
func TestListFormat(t *testing.T) {
	p := newPair(t)
	text, err := fs.ReadFile(os.DirFS("testdata"), "list-1.json")
	p.check(err)
	p.sh(p.host, "echo old >file")
	text = []byte(strings.NewReplacer("/srv/app", p.host, " 0:0 ", fmt.Sprintf(" %d:%d ", os.Geteuid(), os.Getegid())).Replace(string(text)))
	p.check(os.MkdirAll(p.store.State, 0o700))
	p.check(os.WriteFile(p.store.listPath(p.host), text, 0o600))
	if replaced, err := p.install("file"); err != nil || replaced.Year() != 2026 {
		t.Errorf("the file was replaced at %s, %v", replaced, err)
	}
	p.sh(p.project, "echo new >file")
	p.copy("file", "")

	p.check(os.WriteFile(p.store.listPath(p.host), []byte(`{"version": 2}`), 0o600))
	if _, err := p.store.Scan(Query{Directory: p.host}); err == nil {
		t.Error("a list of a later release is read")
	}
}
