package mounted

import (
	"fmt"
	"path/filepath"
	"testing"
)

// keeps runs a script in the project's state on the host.
func (p *pair) keeps(script, want string) {
	p.t.Helper()
	p.has("cd ../../state/projects/app; "+script, want)
}

func TestDeletedFilesStayThirtyDays(t *testing.T) {
	p := newPair(t)
	p.sh(p.project, "mkdir conf; cd conf; echo key >key; chmod 640 key; ln -s key link; echo a >a")
	p.copy("conf", "")
	p.sh(p.project, "rm conf/key conf/link")
	p.copy("conf", "")
	p.keeps("stat -c %a . deleted/*/conf/key; cat deleted/*/conf/link", "700 640 key")

	deployAfter := func(days int, mounted ...string) {
		p.keeps(fmt.Sprintf("touch -d '%d days ago' deleted/*", days), "")
		p.sh(p.project, "echo more >>conf/a")
		p.mounted = mounted
		p.copy("conf", "")
	}
	deployAfter(30)
	deployAfter(32, p.sh(p.store.State, "ls $PWD/projects/app/deleted/*/conf/key"))
	p.keeps("cat deleted/*/conf/key", "key")

	deployAfter(32, "/")
	p.keeps("ls deleted", "")
}

func TestReplacedFilesAreBounded(t *testing.T) {
	p := newPair(t)
	deploy := func(script string) {
		p.sh(p.project, "mkdir -p conf; cd conf; "+script)
		p.copy("conf", "")
	}
	deploy("echo old-key >key; echo 0 >a")
	deploy("echo new-key >key; echo 1 >a")
	p.mounted = []string{p.sh(p.store.State, "ls $PWD/projects/app/replaced/*/conf/a")}

	for i := 2; i <= 13; i++ {
		deploy(fmt.Sprint("echo ", i, " >a"))
	}
	p.keeps("cat replaced/*/conf/*; ls replaced | wc -l", "0 old-key 3 4 5 6 7 8 9 10 11 12 11")

	p.keeps("truncate --size 1G replaced/*/conf/key", "")
	deploy("echo 14 >a")
	p.keeps("find . -name key", "")
}

func TestNothingIsReplacedWithoutACopy(t *testing.T) {
	p := newPair(t)
	p.sh(p.project, "echo old >file")
	p.copy("file", "")
	p.sh(p.store.State, "touch projects")

	p.sh(p.project, "echo new >file")
	b, _ := p.compare("file")
	p.stage(b)
	if _, err := p.install("file"); err == nil {
		t.Error("a file that cannot be kept gives no error")
	}
	p.has("cat file", "old")
}

func TestPinnedCopies(t *testing.T) {
	p := newPair(t)
	p.sh(p.host, "mkdir -p conf/sub conf/data; echo 1 >conf/sub/a; echo row >conf/data/db; chmod 750 conf")
	pin := func(version, root string) string {
		path, err := p.store.Pin("app", version, filepath.Join(p.host, root), []string{filepath.Join(p.host, "conf/data")})
		p.check(err)
		return path
	}

	first := pin("first", "conf")
	p.sh(p.host, "echo 2 >conf/sub/a")
	second := pin("second", "conf/sub/a")
	p.has("cd "+pin("first", "conf")+"; stat -c %a .; grep -r .", "750 sub/a:1")

	p.check(p.store.Unpin("app", "first", []string{first}))
	p.has("cat "+first+"/sub/a "+second, "1 2")
	p.check(p.store.Unpin("app", "unknown", nil))
	p.keeps("ls pinned", "second")

	if _, err := p.store.Pin("app", "second", filepath.Join(p.host, "missing"), nil); err == nil {
		t.Error("a missing mount is pinned")
	}
}
