package datamove

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func shell(t *testing.T, directory, script string) string {
	t.Helper()

	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = directory
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", script, err, out)
	}

	return strings.Join(strings.Fields(string(out)), " ")
}

// export returns the archive of a path, and a target for it.
func export(t *testing.T, from, to string) (Target, *bytes.Buffer) {
	t.Helper()

	original, err := Describe(t.Context(), Query{Path: from})
	check(t, err)

	var archive bytes.Buffer
	check(t, Export(t.Context(), from, &archive))

	return Target{Path: to, Original: original}, &archive
}

func TestCopyIsFaithful(t *testing.T) {
	root := t.TempDir()
	shell(t, root, `mkdir -m 750 ./-old; cd ./-old; echo row >table; chmod 640 table; ln table twin; ln -s /etc/passwd link
		truncate -s 64M sparse; mkfifo pipe; touch -d 2099-01-01 'odd
name'`)
	hasAttributes := syscall.Setxattr(root+"/-old/table", "user.title", []byte("orders"), 0) == nil

	target, archive := export(t, root+"/-old", root+"/closed/new")
	target.Original.Parents[root+"/closed"] = Attributes{Mode: 0o710, UID: os.Getuid(), GID: os.Getgid()}
	if archive.Len() > 1<<20 || target.Original.Bytes > 1<<20 {
		t.Errorf("the archive has %d bytes, and the data is said to take %d", archive.Len(), target.Original.Bytes)
	}

	check(t, Import(t.Context(), target, archive))
	shell(t, root, "test ! -e closed/new")
	check(t, Commit(target.Path))

	got := shell(t, target.Path, "ls -A ..; stat -c %a .. .; stat -c '%a %h' table; cat twin; readlink link; stat -c %b sparse")
	if want := "new 710 750 640 2 row /etc/passwd 0"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}

	title := make([]byte, len("orders"))
	_, readErr := syscall.Getxattr(target.Path+"/table", "user.title", title)
	if hasAttributes && string(title) != "orders" {
		t.Errorf("the attribute is %q: %v", title, readErr)
	}
}

// tar accepts an archive that ends between two files.
func TestTruncatedArchiveLeavesNothing(t *testing.T) {
	const block = 512

	root := t.TempDir()
	shell(t, root, "mkdir old; echo one >old/a; echo two >old/b")
	target, archive := export(t, root+"/old", root+"/new")

	for size := 0; size < len(bytes.TrimRight(archive.Bytes(), "\x00")); size += block {
		if err := Import(t.Context(), target, bytes.NewReader(archive.Bytes()[:size])); err == nil {
			t.Errorf("the first %d bytes are accepted", size)
		}
		if left := shell(t, root, "ls -A"); left != "old" {
			t.Errorf("the first %d bytes leave %s", size, left)
		}
	}
}

func TestCommitOverwritesNothing(t *testing.T) {
	for script, succeeds := range map[string]bool{
		"mkdir old new; touch old/a":       true,
		"echo a >old":                      true,
		"mkdir old new; touch old/a new/b": false,
		"echo a >old; echo b >new":         false,
	} {
		root := t.TempDir()
		shell(t, root, script)

		target, archive := export(t, root+"/old", root+"/new")
		check(t, Import(t.Context(), target, archive))
		if err := Commit(target.Path); (err == nil) != succeeds {
			t.Errorf("%s: got %v", script, err)
		}
	}
}

func TestListingOfContents(t *testing.T) {
	root := t.TempDir()
	shell(t, root, "mkdir a b; echo one >a/page; echo two >b/page")

	for _, contents := range []bool{false, true} {
		a, errA := Describe(t.Context(), Query{Path: root + "/a", Contents: contents})
		b, errB := Describe(t.Context(), Query{Path: root + "/b", Contents: contents})
		check(t, errors.Join(errA, errB))

		if (a.Listing != b.Listing) != contents || a.IsVacant || a.Free == 0 {
			t.Errorf("with contents %t: got %+v and %+v", contents, a, b)
		}
	}
}

func TestSetAsideMakesRoomAndOverwritesNothing(t *testing.T) {
	root := t.TempDir()
	shell(t, root, "mkdir new old taken; echo new >new/row; echo old >old/row; touch taken/row; echo file >file")

	for _, aside := range []Aside{{Path: root + "/old", To: root + "/taken"}, {Path: root + "/new/row", To: root + "/file"}} {
		if err := SetAside(aside); err == nil {
			t.Errorf("%s has replaced %s", aside.Path, aside.To)
		}
	}

	target, archive := export(t, root+"/new", root+"/old")
	check(t, Import(t.Context(), target, archive))
	check(t, SetAside(Aside{Path: target.Path, To: root + "/aside"}))
	check(t, Commit(target.Path))

	if got := shell(t, root, "cat old/row aside/row file"); got != "new old file" || target.Original.Modified.IsZero() {
		t.Errorf("the files have %q, and the original was changed at %s", got, target.Original.Modified)
	}
}
