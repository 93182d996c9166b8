package mounted

import (
	"fmt"
	"path/filepath"
	"testing"
)

const commitAll = "git add -A; git -c user.name=a -c user.email=a@example.org commit -qm next; "

func TestReadListings(t *testing.T) {
	const (
		files = `mkdir -p conf/sub conf/cache data/a/b; touch site.conf conf/a conf/sub/b conf/cache/x data/.gitkeep; echo cache >.gitignore; `
		clone = files + "git init -q; " + commitAll + "touch conf/new; "
		theme = clone + `git init -q conf/theme; (cd conf/theme; echo key >.gitignore; touch key page; ` + commitAll + `); ` + commitAll
	)

	for _, test := range []struct{ name, script, directory, root, want string }{
		{name: "a directory", script: clone, root: "conf", want: "known, tracked [a sub/b], undecided [new], ignored [cache]"},
		{name: "a file", script: clone, root: "site.conf", want: "known, tracked [.], undecided [], ignored []"},
		{name: "placeholders", script: clone, root: "data", want: "known, tracked [.gitkeep], undecided [], ignored [], empty [. a a/b]"},
		{name: "no repository", script: files, root: "conf", want: "tracked [], undecided [a sub/b], ignored [cache]"},
		{
			name: "behind a link", script: clone + "ln -s app/conf ../link", directory: "../link", root: "../link/sub",
			want: "known, tracked [b], undecided [], ignored []",
		},
		{
			name: "a submodule", script: theme, root: "conf",
			want: "known, tracked [a new sub/b theme/.gitignore theme/page], undecided [], ignored [cache theme/key]",
		},
		{name: "inside a submodule", script: theme, root: "conf/theme/page", want: "known, tracked [.], undecided [], ignored []"},
		{
			name: "a submodule that is not checked out", script: theme + "rm -rf conf/theme; mkdir conf/theme", root: "conf",
			want: "known, tracked [a new sub/b], undecided [], ignored [cache], absent [theme]",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := newPair(t)
			p.sh(p.project, test.script)

			root := filepath.Join(p.project, test.root)
			l := ReadListings(t.Context(), ListingQuery{Directory: filepath.Join(p.project, test.directory), Roots: []string{root}, WithOthers: true, WithIgnored: true})[root]

			got := fmt.Sprintf("tracked %v, undecided %v, ignored %v", l.Tracked, l.Undecided, l.Ignored)
			if l.IsKnown {
				got = "known, " + got
			}
			if l.Absent != nil {
				got += fmt.Sprint(", absent ", l.Absent)
			}
			if l.Empty != nil {
				got += fmt.Sprint(", empty ", l.Empty)
			}
			if got != test.want || l.Failure != nil {
				t.Errorf("got %s, %v, want %s", got, l.Failure, test.want)
			}
		})
	}
}

func TestCommitBehindLink(t *testing.T) {
	p := newPair(t)
	want := p.sh(p.project, "mkdir deploy; touch deploy/compose.yaml; git init -q; "+commitAll+"ln -s app/deploy ../link; git rev-parse HEAD")

	if got := ReadCommit(t.Context(), filepath.Join(p.project, "../link")); got != want {
		t.Errorf("the commit is %q, want %s", got, want)
	}
}
