package fileplan

import (
	"fmt"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
)

// checkRunMount returns the checks of "run --volume" on host "b".
func (s *fileSite) checkRunMount(source string, isReadOnly bool) plan.Plan {
	s.request.RunMounts = []types.ServiceVolumeConfig{{Type: types.VolumeTypeBind, Source: source, Target: "/mnt", ReadOnly: isReadOnly}}
	s.placed = s.placed.WithRunMounts("web", s.request.RunMounts)

	return s.newPlanner().CheckRunMounts(s.B, "web")
}

func TestRunMountsOnAnotherHost(t *testing.T) {
	const writable, notCopied = "because the mount is writable", "only the project's own read-only files"

	model := loadMounts(t, "")

	for _, test := range []struct {
		source     string
		isReadOnly bool
		refusal    string
	}{
		{sitePath, true, ""},
		{sitePath, false, writable},
		{"/srv/app/missing", true, notCopied},
		{"/home/alice/dump", true, notCopied},
		{"/etc/localtime", true, ""},
		{"/var/log", false, writable},
		{"/var/run/docker.sock", false, ""},
	} {
		t.Run(fmt.Sprint(test.source, " ", test.isReadOnly), func(t *testing.T) {
			s := newFileSite(t, model, "a;b web")
			s.setFiles(sitePath, contents{"index": "2"}, contents{"index": "1"})
			checkRefusal(t, s.checkRunMount(test.source, test.isReadOnly), test.refusal)
		})
	}
}

func TestRunRefusesOtherContents(t *testing.T) {
	model := loadMounts(t, "")
	tooLarge := func(tree *mounted.Tree) { tree.TooLarge = true }
	unreadable := mounted.Entry{Kind: mounted.File, Unreadable: true}

	for name, change := range map[string]func(*fileSite){
		"too large here":  func(s *fileSite) { changeTree(s.Files, sitePath, tooLarge) },
		"too large there": func(s *fileSite) { changeTree(s.B.Files, sitePath, tooLarge) },
		"edited there":    func(s *fileSite) { s.B.Files.Trees[sitePath].Entries["index"] = newFileEntry("edited") },
		"unlisted files":  func(s *fileSite) { changeTree(s.B.Files, sitePath, func(tree *mounted.Tree) { tree.HasOthers = true }) },
		"data inside":     func(s *fileSite) { s.placed = surveytest.Place(t, loadMounts(t, "./site/uploads:/uploads"), "a;b web") },

		"empty here": func(s *fileSite) { s.setFiles(sitePath, contents{}, contents{"index": "1"}) },
		"a copy of unknown origin": func(s *fileSite) {
			s.B.Files.Trees[sitePath].Entries["dump"] = mounted.Entry{Kind: mounted.File, Unchanged: true}
		},
		"unreadable here":  func(s *fileSite) { s.Files.Trees[sitePath].Entries["index"] = unreadable },
		"unreadable there": func(s *fileSite) { s.B.Files.Trees[sitePath].Entries["index"] = unreadable },
	} {
		t.Run(name, func(t *testing.T) {
			s := newFileSite(t, model, "a;b web")
			s.setFiles(sitePath, contents{"index": "1"}, contents{"index": "1"})
			change(s)
			checkRefusal(t, s.checkRunMount(sitePath, true), "may have other contents there")
		})
	}
}
