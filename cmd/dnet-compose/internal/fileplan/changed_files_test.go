package fileplan

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
)

func (s *fileSite) chooseWebLabel() string {
	s.CompareFiles(s.placed, s.B)

	return ChooseMountLabels(s.placed, s.Survey, s.request)[project.Replica{Host: "b", Service: "web"}]
}

func TestChangedFilesRecreateAContainer(t *testing.T) {
	readOnly, writable := loadMounts(t, "./site:/site:ro"), loadMounts(t, "./site:/site")

	editHere := func(s *fileSite, name string) { s.Files.Trees[sitePath].Entries[name] = newFileEntry("2") }
	editThere := func(s *fileSite, name string) {
		s.B.Files.Trees[sitePath].Entries[name] = newFileEntry("saved")
		s.B.Mounts.Entries[sitePath] = s.B.Files.Trees[sitePath].Entries["."]
	}
	installEarlier := func(s *fileSite, name string) {
		s.B.Mounts.LastChanges = map[string]mounted.LastChange{sitePath: {Name: name, Time: time.Unix(2, 0)}}
	}
	stop := func(s *fileSite, _ string) { stopContainer(s.B, &s.B.Containers[0]) }
	leaveOut := func(s *fileSite, _ string) { s.request.Services = nil }

	type steps []func(*fileSite, string)
	for _, test := range []struct {
		name, file string
		model      *types.Project
		steps      steps
		recreates  bool
	}{
		{"an unchanged file", ".", readOnly, nil, false},
		{"a file", ".", readOnly, steps{editHere}, true},
		{"a stopped container's file", ".", readOnly, steps{editHere, stop}, true},
		{"a writable file", ".", writable, steps{editHere}, true},
		{"the container's own write", ".", writable, steps{editThere}, false},
		{"a file in a directory", "index", readOnly, steps{editHere}, true},
		{"a file in a stopped container's directory", "index", readOnly, steps{editHere, stop}, false},
		{"a file of an interrupted command", "index", readOnly, steps{installEarlier}, true},
		{"the same, of a service that is left out", "index", readOnly, steps{installEarlier, leaveOut}, false},
	} {
		s := newFileSite(t, test.model, "a;b web")
		s.setFiles(sitePath, contents{test.file: "1"}, contents{test.file: "1"})
		if test.model == writable {
			s.track(sitePath)
		}

		label := s.chooseWebLabel()
		s.startWeb(s.B, 1, survey.Mount{Source: sitePath}).Labels[project.LabelMounts] = label
		for _, step := range test.steps {
			step(s, test.file)
		}

		projecttest.Prints(t, "whether "+test.name+" changes the label", s.chooseWebLabel() != label, fmt.Sprint(test.recreates))
	}
}

// Anyone who sees the label could otherwise guess a secret.
func TestLabelHasNoChecksumWithoutAKey(t *testing.T) {
	s := newFileSite(t, loadMounts(t, "./site:/site:ro"), "a;b web")
	s.setFiles(sitePath, contents{".": "hunter2"}, nil)
	if s.chooseWebLabel() == "" {
		t.Error("with a key, the label is empty")
	}

	s.B.Mounts.EngineID = ""
	projecttest.Prints(t, "the label without a key", s.chooseWebLabel(), "")
}

func TestEditsInAHostsOwnCheckout(t *testing.T) {
	const before, modified, after = 10, 20, 30

	model := loadMounts(t, "./site:/site:ro")
	user := survey.Mount{Source: sitePath}
	start := func(second int64, m survey.Mount) func(*fileSite) {
		return func(s *fileSite) { s.startWeb(s.A, second, m) }
	}
	addStopped := func(s *fileSite) { stopContainer(s.A, s.startWeb(s.A, before, user)) }
	addGit := func(s *fileSite) { s.Listings[sitePath] = mounted.Listing{IsKnown: true, Tracked: []string{"index"}} }
	deleteFile := func(s *fileSite) { s.Files.Trees[sitePath].Marks["gone"] = []mounted.Mark{{Version: "1"}} }

	type steps []func(*fileSite)
	for _, test := range []struct {
		name, want string
		steps      steps
	}{
		{"a container is older", "[index log]", steps{start(before, user)}},
		{"it is newer", "[]", steps{start(after, user)}},
		{"the first of two is older", "[index log]", steps{start(before, user), start(after, user)}},
		{"the second is older", "[index log]", steps{start(after, user), start(before, user)}},
		{"another has stopped", "[index log]", steps{start(before, user), addStopped}},
		{"the older one has another mount", "[]", steps{start(before, survey.Mount{Source: "/opt"}), start(after, user)}},
		{"Git tracks one file", "[index]", steps{start(before, user), addGit}},
		{"a file is deleted", "[gone]", steps{start(after, user), addGit, deleteFile}},
	} {
		s := newFileSite(t, model, "a web")
		s.setFiles(sitePath, contents{}, nil)
		for _, name := range []string{"index", "log"} {
			s.Files.Trees[sitePath].Entries[name] = mounted.Entry{Kind: mounted.File, Modified: time.Unix(modified, 0)}
		}
		for _, step := range test.steps {
			step(s)
		}

		_, planned := s.stageFiles()
		edits := lists.FlatMap(selectActions[plan.RecordFiles](planned.Actions), func(a plan.RecordFiles) []string { return a.Batch.Edited })
		projecttest.Prints(t, "when "+test.name+", the list of edits", lists.Map(edits, filepath.Base), test.want)
	}
}
