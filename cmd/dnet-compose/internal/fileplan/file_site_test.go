package fileplan

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
)

const sitePath = "/srv/app/site"

// contents has the contents of a mount's files by their names. The name "." makes the mount a single file.
type contents map[string]string

// fileSite is a site with a project, and a command for all of its services. Host "a" has the checkout.
type fileSite struct {
	*surveytest.Site
	placed  *project.Project
	request plan.Request
}

// loadMounts returns a project whose service "web" has some volumes.
func loadMounts(t *testing.T, volumes string) *types.Project {
	t.Helper()

	return projecttest.Load(t, "services: {web: {image: x, volumes: ["+volumes+"]}}")
}

func newFileSite(t *testing.T, model *types.Project, hosts string) *fileSite {
	t.Helper()

	s := &fileSite{Site: surveytest.NewSite(), placed: surveytest.Place(t, model, hosts)}
	s.request.Services = s.placed.All()
	s.Files = newTreeReport()
	s.B.Files = newTreeReport()
	s.Listings = map[string]mounted.Listing{}

	for _, h := range s.Hosts {
		h.Mounts = survey.MountFacts{EngineID: "engine", Started: map[string]time.Time{}}
		h.Mounts.Entries = map[string]mounted.Entry{}
	}

	return s
}

func newTreeReport(trees ...mounted.Tree) *mounted.Report {
	report := newFileReport()

	for _, tree := range trees {
		report.Trees[tree.Real] = tree
	}

	return report
}

// newTree describes a mount with some files. The mount is missing if files is nil.
func newTree(root string, files contents) mounted.Tree {
	tree := mounted.Tree{Real: root, Entries: map[string]mounted.Entry{}, Marks: map[string][]mounted.Mark{}}
	if files != nil {
		tree.Entries["."] = mounted.Entry{Kind: mounted.Directory, Mode: 0o755}
	}

	for name, content := range files {
		tree.Entries[name] = newFileEntry(content)
	}

	return tree
}

func newFileEntry(content string) mounted.Entry {
	return mounted.Entry{Kind: mounted.File, Mode: 0o644, Sum: content}
}

// newDeployedTree describes a mount as a deployment of some files has left it.
func newDeployedTree(root string, files contents) mounted.Tree {
	tree := newTree(root, nil)
	if files == nil {
		return tree
	}

	for _, change := range mounted.Compare(newTreeReport(newTree(root, files)), newTreeReport(tree), root).Changes {
		name, _ := mounted.Rebase(change.Path, root, ".")
		change.Is.Unchanged = true
		tree.Entries[name] = change.Is
		tree.Marks[name] = []mounted.Mark{change.Mark}
	}

	return tree
}

func changeTree(report *mounted.Report, root string, change func(*mounted.Tree)) {
	tree := report.Trees[root]
	change(&tree)
	report.Trees[root] = tree
}

// setFiles gives a mount some files in the checkout, and the copies of an earlier deployment on host "b".
func (s *fileSite) setFiles(root string, inCheckout, deployed contents) {
	s.Files.Trees[root] = newTree(root, inCheckout)
	s.B.Files.Trees[root] = newDeployedTree(root, deployed)

	if deployed != nil {
		s.B.Mounts.Entries[root] = s.B.Files.Trees[root].Entries["."]
	}
}

// track makes a writable mount one that gets the checkout's files, and that holds no data.
func (s *fileSite) track(root string) {
	s.Configuration.Tracked = append(s.Configuration.Tracked, root)
	s.Configuration.Paths = append(s.Configuration.Paths, root)
	s.placed = s.placed.WithConfiguration(s.Configuration)

	changeTree(s.Files, root, func(tree *mounted.Tree) { tree.IsShared = true })
}

// relocate moves the checkout to a machine that is none of the hosts.
func (s *fileSite) relocate() {
	s.A.HasCheckout = false
	s.placed.Checkout = project.Checkout{Directory: "/home/alice/app"}
	s.Files.MarkAsRelocated()
	s.B.Files.Parents["/srv/app"] = mounted.Entry{Kind: mounted.Directory, Mode: 0o700}
}

// startWeb adds a container of the service "web" that has been running since a second of 1970.
func (s *fileSite) startWeb(h *survey.Facts, second int64, mounts ...survey.Mount) *survey.Container {
	surveytest.StartContainer(h, "web", mounts...)

	container := &h.Containers[len(h.Containers)-1]
	container.ID = fmt.Sprint("c", len(h.Containers))
	h.Mounts.Started[container.ID] = time.Unix(second, 0)

	return container
}

func stopContainer(h *survey.Facts, container *survey.Container) {
	container.State = "exited"
	delete(h.Mounts.Started, container.ID)
}

func (s *fileSite) newPlanner() *Planner {
	for _, h := range s.Hosts {
		s.CompareFiles(s.placed, h)
	}

	return New(s.placed, s.Survey, s.request)
}

// stageFiles returns a planner that has planned the command's copies, and that plan.
func (s *fileSite) stageFiles(moves ...*plan.MoveData) (*Planner, plan.Plan) {
	planner := s.newPlanner()
	planner.Moves = moves

	return planner, planner.PlanFiles(s.request.Services)
}

func selectActions[T plan.Action](actions []plan.Action) (selected []T) {
	for _, action := range actions {
		if a, matches := action.(T); matches {
			selected = append(selected, a)
		}
	}

	return selected
}

// describeChanges lists the operations with the base names of their files.
func describeChanges(changes []mounted.Change) string {
	phrases := lists.Map(changes, func(c mounted.Change) string { return string(c.Operation) + " " + filepath.Base(c.Path) })

	return strings.Join(phrases, ", ")
}

// checkRefusal fails the test unless a plan is refused with a text, or is accepted if the text is empty.
func checkRefusal(t *testing.T, planned plan.Plan, text string) {
	t.Helper()

	if err := planned.Err(); (err == nil) != (text == "") || !strings.Contains(fmt.Sprint(err), text) {
		t.Errorf("the refusal is %v, want %q", err, text)
	}
}
