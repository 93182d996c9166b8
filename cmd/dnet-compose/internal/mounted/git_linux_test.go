package mounted

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// versionedHome makes a repository of the directory above the project, which ignores the whole project.
const versionedHome = "(cd ..; git init -q --template=; echo '*' >.gitignore); "

func TestIgnoredCopiesInAMountOfTheWholeDirectoryArePurged(t *testing.T) {
	for name, script := range map[string]string{
		"a repository": "git init -q --template=", "no repository": "", "a versioned home directory": versionedHome,
	} {
		p := newPair(t)
		p.sh(p.project, "echo .env >.gitignore; mkdir sub; touch .env dropped sub/file")
		p.copy(".", "")
		p.sh(p.project, "rm -r .env dropped sub; ln -s / sub; "+script) // Git fails for a path behind a link

		project, host := p.scan(p.project, ".", nil), p.scan(p.host, ".", nil)
		tree := project.Trees["."]
		tree.IsWhole = true
		project.Trees["."] = tree
		project.AskGit(t.Context(), host)

		if got := Compare(project, host, ".").Withheld; len(got) != 1 || got[0] != p.host+"/.env" {
			t.Errorf("with %s, %q are purged, want .env", name, got)
		}
	}
}

func TestAnotherDirectoryKeepsOnlyUntrackedFiles(t *testing.T) {
	const (
		archive = "mkdir -p new/conf; touch new/conf/a; cd new; "
		clone   = "git init -q --template=; echo 1 >conf/b; " + commitAll + "rm conf/b; "
	)
	usual := outcome{discarded: "conf/b", untracked: "conf/key"}

	for _, test := range []struct {
		name, hostID, script string
		want                 outcome
	}{
		{"an archive", "first", archive + "echo key >.gitignore", usual},
		{"a versioned home directory", "first", archive + versionedHome + "echo key >.gitignore", usual},
		{"no rule on another host", "second", archive + clone, usual},
		{"a damaged repository", "first", archive + "touch .git", outcome{untracked: "conf/b conf/key"}},
		{"a repository without commits", "first", archive + "git init -q --template=", outcome{untracked: "conf/b conf/key"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := newPair(t)
			p.sh(p.project, "mkdir conf; touch conf/a conf/key; echo 1 >conf/b")
			p.copy("conf", "")

			p.switchTo(test.hostID, test.script)
			p.expect("conf", test.want)
		})
	}
}

func TestUnrecordedFileIsReplacedOnlyIfItWasCommitted(t *testing.T) {
	p := newPair(t)
	p.sh(p.project, "git init -q --template=; mkdir conf; cd conf; echo 1 | tee a own; ln -s a link; "+commitAll+"echo 2 | tee a own; ln -sf own link")
	p.sh(p.host, "mkdir conf; cd conf; echo 1 >a; echo 3 >own; ln -s a link")

	p.copy("conf", "conf/own")
	p.has("cd conf; cat a own; readlink link", "2 3 own")
}

func TestDeletionOfAnIgnoredFileIsNoEdit(t *testing.T) {
	p := newPair(t)
	p.sh(p.project, "echo cache >.gitignore; mkdir conf; touch conf/cache conf/a")
	p.stage(Batch{Directory: p.project, Changes: RecordOriginals(p.scan(p.project, "conf", nil), "conf")})
	p.sh(p.project, "rm conf/*")

	report := p.scan(p.project, "conf", nil)
	report.ForgetIgnoredRemovals(t.Context())

	if got := report.Trees["conf"].ListEdits(nil); len(got) != 1 || got[0] != p.project+"/conf/a" {
		t.Errorf("the edits are %q, want conf/a", got)
	}
}

func (p *pair) readListing(name string, withOthers bool) Listing {
	root := filepath.Join(p.project, name)
	return ReadListings(p.t.Context(), ListingQuery{Directory: p.project, Roots: []string{root}, WithOthers: withOthers, WithIgnored: true})[root]
}

func TestListingInAHookFollowsTheUsersIgnoreRules(t *testing.T) {
	p := newPair(t)
	p.sh(p.project, `git init -q --template=; mkdir conf; touch conf/new conf/key conf/.DS_Store conf/`+TemporaryPrefix+`x
		printf 'key\n' >../rules; printf '[core]\nexcludesFile = %s\n' "$PWD/../rules" >../config`)
	t.Setenv("GIT_CONFIG_GLOBAL", p.project+"/../config")
	t.Setenv("GIT_DIR", p.host)

	if l := p.readListing("conf", true); fmt.Sprint(l.Undecided, l.Ignored, l.Failure) != "[new] [key] <nil>" {
		t.Errorf("the listing is %+v", l)
	}
}

func TestOnlyTheRepositoryOfTheProjectsOwnerIsTrusted(t *testing.T) {
	kerneltest.RequireRoot(t)
	p := newPair(t)

	p.sh(p.project, "git init -q --template=; chown -R 7 .")
	if !openRepository(p.project, p.project).isTrusted {
		t.Error("the repository of the project's owner is not trusted")
	}

	p.sh(p.project, "chown 0 .; chown -R 8 .git")
	if openRepository(p.project, p.project).isTrusted {
		t.Error("another user's repository is trusted")
	}
}

func TestListingOutsideARepository(t *testing.T) {
	p := newPair(t)
	p.sh(p.project, "mkdir conf ../outside; touch conf/a conf/key; ln -s ../outside link")

	if l := p.readListing("conf", true); l.IsKnown || l.HasIgnoreFile || l.Failure != nil {
		t.Errorf("without rules, the listing is %+v", l)
	}

	p.sh(p.project, versionedHome+"echo key >.gitignore")
	if l := p.readListing("conf", true); l.IsKnown || !l.HasIgnoreFile || fmt.Sprint(l.Undecided) != "[a]" {
		t.Errorf("in a versioned home directory, the listing is %+v", l)
	}

	if !p.readListing("conf/a", false).IsFile || p.readListing("conf", false).IsFile {
		t.Error("files and directories are confused")
	}

	q := ListingQuery{Directory: p.project, Roots: []string{p.project + "/link", p.project + "/missing"}}
	if listings := ReadListings(t.Context(), q); len(listings) > 0 {
		t.Errorf("a missing mount or one outside the project is listed: %+v", listings)
	}
}

func TestListingHasTheFilesOfAllInnerClonesOrFails(t *testing.T) {
	p := newPair(t)
	p.sh(p.project, "git init -q --template=; for name in a b; do git init -q --template= conf/$name; touch conf/$name/file; done")

	if l := p.readListing("conf", true); !l.IsKnown || fmt.Sprint(l.Undecided) != "[a/file b/file]" {
		t.Errorf("the listing is %+v", l)
	}

	p.sh(p.project, "echo damaged >conf/b/.git/index")
	if l := p.readListing("conf", true); l.IsKnown || l.Failure == nil {
		t.Errorf("with a damaged clone, the listing is %+v", l)
	}
}

func TestMountIsEmptyWithOnlyDirectoriesAndPlaceholders(t *testing.T) {
	p := newPair(t)
	p.sh(p.project, "mkdir -p empty/a/b used/a/b; touch empty/a/.gitkeep used/a/b/db")

	for name, want := range map[string]string{"empty": ". a a/b", "used": "", "used/a/b/db": ""} {
		if got := strings.Join(p.readListing(name, false).Empty, " "); got != want {
			t.Errorf("%s has the empty directories %q, want %q", name, got, want)
		}
	}
}

func TestNestedIgnoreFileCountsOutsideARepository(t *testing.T) {
	p := newPair(t)
	p.sh(p.project, "mkdir conf; touch conf/a conf/key; echo key >conf/.gitignore")

	if l := p.readListing(".", true); !l.HasIgnoreFile || fmt.Sprint(l.Undecided) != "[conf/.gitignore conf/a]" {
		t.Errorf("the listing is %+v", l)
	}
}
