package fileplan

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
)

const (
	confPath    = "/srv/app/conf"
	mountsFiles = `
services:
  web: {image: x, volumes: ["./conf:/conf:ro"], secrets: [key], configs: [site]}
secrets: {key: {file: ./key}}
configs: {site: {file: ./site}}`
)

func placeFiles(t *testing.T) *project.Project {
	p, err := project.New(projecttest.Load(t, mountsFiles), "a web\nb web")
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// newFileReport describes a host on which the mount "conf" is missing.
func newFileReport() *mounted.Report {
	open := mounted.Entry{Kind: mounted.Directory, Mode: 0o755}
	return &mounted.Report{
		Directory: "/srv/app",
		State:     "/state",
		Ancestors: []string{"/srv", "/"},
		Parents:   map[string]mounted.Entry{"/": open, "/srv": open, "/srv/app": open},
		Trees:     map[string]mounted.Tree{confPath: {Real: confPath, Entries: map[string]mounted.Entry{}}},
	}
}

// The steps from which TestFileChecks builds its situations.
func withoutSudo(s *surveytest.Site) {
	for _, r := range []*mounted.Report{s.Files, s.B.Files} {
		r.User = "deploy"
		r.UID = 1000
		r.Groups = []int{990, 1001}
	}
}

func withCopy(s *surveytest.Site) {
	s.B.Files.Trees[confPath].Entries["."] = mounted.Entry{Kind: mounted.File, Mode: 0o644, Sum: "old", Unchanged: true}
}

func withClosedParent(s *surveytest.Site) {
	s.Files.Parents["/srv"] = mounted.Entry{Kind: mounted.Directory, Mode: 0o700}
}

func withoutDirectory(s *surveytest.Site) { delete(s.B.Files.Parents, "/srv/app") }

func withoutOriginal(s *surveytest.Site) { clear(s.Files.Trees[confPath].Entries) }

func withUnreadableOriginal(s *surveytest.Site) {
	s.Files.Trees[confPath].Entries["."] = mounted.Entry{Kind: mounted.File, Unreadable: true}
}

func withUnreadableCopy(s *surveytest.Site) {
	s.B.Files.Trees[confPath].Entries["."] = mounted.Entry{Kind: mounted.File, Unreadable: true}
}

func withLaterOriginal(s *surveytest.Site) {
	for i, r := range []*mounted.Report{s.B.Files, s.Files} {
		entry := r.Trees[confPath].Entries["."]
		entry.Modified = time.Unix(int64(i+1), 0)
		r.Trees[confPath].Entries["."] = entry
	}
}

func withLargeOriginal(s *surveytest.Site) {
	tree := s.Files.Trees[confPath]
	tree.TooLarge = true
	s.Files.Trees[confPath] = tree
}

func withHiddenDirectory(s *surveytest.Site) {
	s.B.Files.Parents["/srv/app"] = mounted.Entry{Kind: mounted.Special, Unreadable: true}
	s.B.Files.Trees[confPath].Entries["."] = s.B.Files.Parents["/srv/app"]
}

func TestFileChecks(t *testing.T) {
	type steps []func(*surveytest.Site)
	p := placeFiles(t)
	for _, test := range []struct {
		name             string
		steps            steps
		refusal, warning string
	}{
		{name: "root"},
		{name: "another owner", steps: steps{withoutSudo}, refusal: "run here: sudo chown -h 1000:1001 /srv/app/conf"},
		{name: "root's directory", steps: steps{withoutSudo}, refusal: "run there: sudo chown 1000 /srv/app &&"},
		{
			name: "no directory", steps: steps{withoutSudo, withoutDirectory, withClosedParent},
			refusal: "run there: sudo install -d -m 700 -o 1000 /srv/app",
		},
		{name: "unreadable here", steps: steps{withoutSudo, withUnreadableOriginal}, refusal: "here: echo 'deploy ALL="},
		{name: "copied by hand", steps: steps{withoutSudo, withUnreadableOriginal, withCopy}, warning: "you may not read"},
		{name: "unreadable and edited", steps: steps{withoutSudo, withUnreadableOriginal, withCopy, withLaterOriginal}, refusal: "b needs files"},
		{name: "unreadable there and outdated", steps: steps{withoutSudo, withUnreadableCopy, withLaterOriginal}, refusal: "cannot update it"},
		{name: "too large and edited", steps: steps{withCopy, withLaterOriginal, withLargeOriginal}, refusal: "copy it yourself"},
		{name: "too large and copied by hand", steps: steps{withCopy, withLargeOriginal}},
		{name: "hidden there", steps: steps{withoutSudo, withHiddenDirectory}, refusal: "b: the login may not read"},
		{name: "exposed at first", steps: steps{withClosedParent}, refusal: "ssh -T -o RemoteCommand=none b 'chmod go-rwx /srv'"},
		{
			name: "exposed already", steps: steps{withClosedParent, withCopy, func(s *surveytest.Site) { s.B.Files.Sudo = true }},
			warning: "ssh -T -o RemoteCommand=none b 'sudo chmod go-rwx /srv'",
		},
		{name: "missing here", steps: steps{withCopy, withoutOriginal}, refusal: "| tar -C /srv/app -xpf - ./conf"},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := surveytest.NewSite()
			s.Files = newFileReport()
			s.B.Files = newFileReport()
			s.Files.Trees[confPath].Entries["."] = mounted.Entry{Kind: mounted.File, Mode: 0o644, Sum: "new"}
			for _, step := range test.steps {
				step(s)
			}

			s.CompareFiles(p, s.B)
			c := New(p, s.Survey, plan.Request{Services: []string{"web"}}).PlanFiles([]string{"web"})
			if err := c.Err(); (err == nil) != (test.refusal == "") || !strings.Contains(fmt.Sprint(err), test.refusal) {
				t.Errorf("the refusal is %v, want %q", err, test.refusal)
			}
			if got := strings.Join(c.Warnings, "\n"); (got == "") != (test.warning == "") || !strings.Contains(got, test.warning) {
				t.Errorf("the warnings are %q, want %q", got, test.warning)
			}
		})
	}
}

func TestMissingPersonalPath(t *testing.T) {
	const path = "/home/alice/site"

	p := surveytest.Place(t, projecttest.Load(t, `services: {web: {image: x, volumes: ["`+path+`:/site"]}}`), "a;b web")
	s := surveytest.NewSite()
	s.LocalPaths = map[string]survey.PathKind{path: survey.Missing}
	s.B.Paths = s.LocalPaths

	for _, personal := range [][]string{nil, {path}} {
		p.Checkout.PersonalPaths = personal
		checked := New(p, s.Survey, plan.Request{}).CheckPaths(s.B, []string{"web"}, nil)
		if err := checked.Err(); (err == nil) != (personal == nil) {
			t.Errorf("with the personal paths %v, the refusal is %v", personal, err)
		}
	}
}
