package fileplan

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
)

func TestConflictOffersOnlyRemediesThatKeepTheHostsFile(t *testing.T) {
	const fetch, untrack = "-xpf - ./site/index\n", "take them out of Git"

	model := loadMounts(t, "./site:/site")
	edit := func(s *fileSite) { s.B.Files.Trees[sitePath].Entries["index"] = newFileEntry("saved") }

	for _, test := range []struct {
		name              string
		change            func(*fileSite)
		moves             []*plan.MoveData
		isInGit           bool
		fetches, untracks bool
	}{
		{name: "edited", change: edit, isInGit: true, fetches: true, untracks: true},
		{name: "edited, without Git", change: edit, fetches: true},
		{name: "deleted", change: func(s *fileSite) { delete(s.B.Files.Trees[sitePath].Entries, "index") }},
		{
			name:  "edited on the host that the data leaves",
			moves: []*plan.MoveData{{From: "a", To: "b", Data: []plan.Data{{Path: sitePath}}}},
			change: func(s *fileSite) {
				edit(s)
				s.A.HasCheckout = false
				s.A.Files, s.B.Files = s.B.Files, newTreeReport(newTree(sitePath, nil))
			},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newFileSite(t, model, "a;b web")
			s.setFiles(sitePath, contents{"index": "2", "style": "1"}, contents{"index": "1", "style": "1"})
			s.track(sitePath)
			s.Listings[sitePath] = mounted.Listing{IsKnown: test.isInGit}
			test.change(s)

			_, planned := s.stageFiles(test.moves...)
			checkRefusal(t, planned, "has changed too: /srv/app/site/index")

			text := fmt.Sprint(planned.Err())
			fetches := strings.Contains(text, "-xpf")
			if fetches != test.fetches || strings.Contains(text, fetch) != fetches || strings.Contains(text, untrack) != test.untracks {
				t.Errorf("the refusal has the wrong remedies: %s", text)
			}
		})
	}
}

func TestConflictsInSeveralMountsGiveOneRefusal(t *testing.T) {
	const themePath, pagesPath = "/srv/app/theme", "/srv/app/pages"

	s := newFileSite(t, loadMounts(t, "./pages:/pages, ./site:/site, ./theme:/theme"), "a;b web")
	for _, root := range []string{pagesPath, sitePath, themePath} {
		s.setFiles(root, contents{"index": "2", "style": "1"}, contents{"index": "1", "style": "1"})
		s.track(root)
		s.Listings[root] = mounted.Listing{IsKnown: root != pagesPath}
		s.B.Files.Trees[root].Entries["index"] = newFileEntry("saved")
	}
	delete(s.B.Files.Trees[themePath].Entries, "index")

	_, planned := s.stageFiles()
	checkRefusal(t, planned, "has changed too: /srv/app/pages/index /srv/app/site/index /srv/app/theme/index\n")

	// Each remedy names only the files to which it applies.
	checkRefusal(t, planned, "--cached -- site/index theme/index && ")
	checkRefusal(t, planned, "-xpf - ./pages/index ./site/index\n")

	if text := fmt.Sprint(planned.Err()); strings.Count(text, "--overwrite-files") != 1 {
		t.Errorf("want one refusal, got: %s", text)
	}
}

func TestOneCauseInSeveralMountsGivesOneRefusal(t *testing.T) {
	roots := []string{confPath, sitePath}

	for _, test := range []struct {
		name    string
		change  func(s *fileSite, root string)
		refusal string
	}{
		{
			name:    "missing in the checkout",
			change:  func(s *fileSite, root string) { s.Files.Trees[root] = newTree(root, nil) },
			refusal: "-xpf - ./conf ./site",
		},
		{
			name:    "of another environment",
			change:  func(s *fileSite, root string) { s.Configuration.Withheld = append(s.Configuration.Withheld, root) },
			refusal: `"/srv/app/conf", "/srv/app/site"`,
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newFileSite(t, loadMounts(t, "./conf:/conf:ro, ./site:/site:ro"), "a web;b web")
			for _, root := range roots {
				s.setFiles(root, contents{"index": "1"}, contents{"index": "1"})
				test.change(s, root)
			}

			_, planned := s.stageFiles()
			checkRefusal(t, planned, test.refusal)

			if text := fmt.Sprint(planned.Err()); strings.Contains(text, "\n") {
				t.Errorf("want one refusal, got: %s", text)
			}
		})
	}
}

func TestFilesThatOnlyGitCanJudge(t *testing.T) {
	writable, readOnly, whole := loadMounts(t, "./site:/site"), loadMounts(t, "./site:/site:ro"), loadMounts(t, ".:/app:ro")
	failed := mounted.Listing{Failure: errors.New("dubious ownership")}
	undecided := mounted.Listing{IsKnown: true, Undecided: []string{"dump"}}
	edited, added := contents{"index": "2"}, contents{"index": "1", "dump": "1"}

	for _, test := range []struct {
		name      string
		model     *types.Project
		files     contents
		listing   mounted.Listing
		isInPlace bool
		refusal   string
	}{
		{name: "an edit without Git", model: writable, files: edited},
		{name: "a deletion without Git", model: writable, files: contents{}},
		{name: "a new file without Git", model: writable, files: added, refusal: "the project's: /home/alice/app/site/dump; this directory is in no"},
		{name: "a new file in a host's own checkout", model: writable, files: added, isInPlace: true},
		{name: "neither tracked nor ignored", model: writable, files: edited, listing: undecided},
		{name: "a stray file in the whole project", model: whole, files: edited, listing: undecided, refusal: "neither tracks nor ignores"},
		{name: "Git fails for a read-only mount", model: readOnly, files: added, listing: failed},
		{name: "Git fails for the whole project", model: whole, files: added, listing: failed, refusal: "Git cannot tell which files it ignores"},
	} {
		t.Run(test.name, func(t *testing.T) {
			root := test.model.Services["web"].Volumes[0].Source

			s := newFileSite(t, test.model, "a;b web")
			s.setFiles(root, test.files, contents{"index": "1"})
			s.Files.Trees[root].Entries["cache"] = mounted.Entry{Kind: mounted.Directory, Mode: 0o755} // it reveals nothing
			s.Listings[root] = test.listing
			s.Configuration.Listed = []string{root}
			if test.model == writable {
				s.track(root)
			}
			if !test.isInPlace {
				s.relocate()
			}

			_, planned := s.stageFiles()
			checkRefusal(t, planned, test.refusal)
		})
	}
}
