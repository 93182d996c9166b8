package deploy

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/target"
	"github.com/docker/libnetwork/test/deploy/story"
)

// fakeLaptop is a checkout, usually on a machine outside the cluster that has a Docker of its own, but no daemon.
type fakeLaptop struct {
	*fakeHost
	directory string
	// lacksDirectoryLine keeps the line "project: directory" from being added to compose.hosts.
	lacksDirectoryLine bool
	// files are the names of the Compose files that it has found.
	files []string
	// variables are those of its .env. No Compose file is interpolated with them.
	variables map[string]string
	// selection stands for the flags and lines that have selected the project. namesFiles is true if a flag has named the files.
	selection  target.Selection
	namesFiles bool
}

// useLaptop makes the following commands run on a user's laptop, which it creates if need be.
func (s *fakeSite) useLaptop(user string) {
	if s.laptops == nil {
		s.laptops = map[string]*fakeLaptop{}
	}
	if s.laptops[user] == nil {
		s.laptops[user] = &fakeLaptop{
			fakeHost:  &fakeHost{name: user, architecture: "amd64", root: filepath.Join(s.scratch, user)},
			directory: "/home/" + user + "/app",
			files:     []string{"compose.yaml"},
		}
	}

	s.laptop = s.laptops[user]
}

// useCheckoutOn makes the following commands run in the project's directory on a host, without the line "project: directory".
func (s *fakeSite) useCheckoutOn(host string) {
	s.useLaptop(host)
	s.laptop.fakeHost = s.host(host)
	s.laptop.directory = fakeDirectory
	s.laptop.lacksDirectoryLine = true
}

// localHost returns the machine on which the commands run.
func (s *fakeSite) localHost() *fakeHost {
	if s.laptop != nil {
		return s.laptop.fakeHost
	}

	return s.hosts[0]
}

// localDaemon returns the client that a command has for the daemon of its own machine.
func (s *fakeSite) localDaemon() *client.Client {
	if h := s.localHost(); slices.Contains(s.hosts, h) {
		return s.daemon(h)
	}

	daemon, err := client.New("", client.WithTransport(func(http.RoundTripper) http.RoundTripper {
		return refusingTransport{errors.New("the laptop has no daemon")}
	}))
	s.must(err)

	return daemon
}

// writeInCheckout writes a file of the project on the current laptop, or deletes it if content is empty.
func (s *fakeSite) writeInCheckout(name, content string, mode fs.FileMode) {
	path := filepath.Join(s.laptop.root, s.laptop.directory, name)
	s.must(errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.RemoveAll(path)))

	if content != "" {
		s.must(errors.Join(os.WriteFile(path, []byte(content), mode), os.Chmod(path, mode)))
	}
}

// loadOnLaptop loads the project from the laptop's checkout, with further Compose files. The fake Compose reads the
// result too. compose.hosts gets the line "project: directory" unless it has one.
func (s *fakeSite) loadOnLaptop(ctx context.Context, original *source, added ...string) (*source, error) {
	details := types.ConfigDetails{WorkingDir: s.laptop.directory, Environment: maps.Clone(s.laptop.variables)}
	details.ConfigFiles = []types.ConfigFile{{Filename: "compose.yaml", Content: []byte(s.composeFile)}}
	for _, path := range added {
		details.ConfigFiles = append(details.ConfigFiles, types.ConfigFile{Filename: path})
	}

	files := *original.Project
	parsed, err := loader.LoadWithContext(ctx, details, func(o *loader.Options) {
		o.SetProjectName(files.Name, true)
		o.SkipValidation = true
		o.SkipInterpolation = true
	})
	if err != nil {
		return nil, err
	}
	s.project = parsed
	files.Project = parsed

	files.Files = nil
	for _, name := range s.laptop.files {
		files.Files = append(files.Files, filepath.Join(s.laptop.directory, name))
	}
	files.Sources = append(slices.Clone(files.Files), filepath.Join(s.laptop.directory, ".env"))
	files.Files = append(files.Files, added...)
	files.EnvFiles = s.laptop.selection.Options.EnvFiles

	lines := s.lines
	if !strings.Contains(lines, "project: directory") && !s.laptop.lacksDirectoryLine {
		lines += "\nproject: directory " + fakeDirectory
	}

	loaded := *original
	loaded.Project = &files
	loaded.selection = s.laptop.selection
	loaded.namesFiles = s.laptop.namesFiles
	loaded.loadWith = func(ctx context.Context, file string) (*source, error) {
		return s.loadOnLaptop(ctx, original, append(slices.Clone(added), file)...)
	}

	// The saved override is the one file that a command writes without an agent.
	loaded.written = new(files)
	loaded.written.Files = lists.Map(files.Files[:len(s.laptop.files)], func(path string) string { return filepath.Join(s.laptop.root, path) })

	if loaded.placed, err = project.New(parsed, lines); err != nil {
		return nil, err
	}
	loaded.placed = loaded.placed.WithFiles(files.Files, false)

	return &loaded, nil
}

// checkoutSite plays a story from the current checkout: what the story gives the first host goes there.
type checkoutSite struct{ *fakeSite }

// PlaceCheckout implements story.DeploymentSite. No simulated host has this machine's name, so only its daemon shows that a
// checkout in the named directory is on a host, as with a line that reaches that host over SSH.
func (s checkoutSite) PlaceCheckout(place story.Place) {
	if place == story.OnLaptop {
		s.useLaptop("alice")
		return
	}

	s.useCheckoutOn(story.Hosts()[0])
	s.laptop.lacksDirectoryLine = place == story.OnHost
}

// Write implements story.Site.
func (s checkoutSite) Write(host, name, content string) {
	if host != story.Hosts()[0] || s.laptop.fakeHost == s.hosts[0] || strings.HasPrefix(name, "compose.") {
		s.fakeSite.Write(host, name, content)
		return
	}

	s.writeInCheckout(name, content, 0o644)
}

// Image implements story.Site.
func (s checkoutSite) Image(_, tag, content string) {
	advanceClock(time.Minute)
	s.laptop.buildImage(tag, content)
}

// Up implements story.Site.
func (s checkoutSite) Up(fault story.Fault, flags ...string) (output string, ok bool) {
	s.useEnvFile("production.env")

	if s.laptop.fakeHost != s.hosts[0] {
		flags = append(slices.Clone(flags), "--local-images")
	}

	return s.fakeSite.Up(fault, flags...)
}

// stagingDirectory is the directory of a second target on every fake host.
const stagingDirectory = "/srv/staging"

// DeployNeighbour implements story.DeploymentSite.
func (s checkoutSite) DeployNeighbour(file, hosts string) {
	if s.laptop.lacksDirectoryLine {
		s.asProject(story.DefaultName, file, hosts, "up --remove-orphans")
		return
	}

	s.laptop.selection = target.Selection{Flags: target.Flags{Target: "staging"}}
	s.otherDirectory = stagingDirectory
	s.asProject(story.DefaultName, file, hosts+"\nproject: directory "+stagingDirectory, "up --remove-orphans --local-images")

	s.laptop.selection = target.Selection{}
	s.otherDirectory = ""
}

// UseCompose implements story.DeploymentSite.
func (s checkoutSite) UseCompose(isNewest bool) {
	s.composeRelease = map[bool]string{true: "5.5.1"}[isNewest]
}

// RunWithoutEnvFile implements story.DeploymentSite.
func (s checkoutSite) RunWithoutEnvFile(verb string, words ...string) (output string, ok bool) {
	s.useEnvFile("")

	return s.runWithFault(verb, story.Fault{}, words)
}

// RunAsOtherProject implements story.DeploymentSite.
func (s checkoutSite) RunAsOtherProject(verb string, words ...string) (output string, ok bool) {
	defer func(model *types.Project) { s.project = model }(s.project)

	renamed := *s.project
	renamed.Name = "other"
	s.project = &renamed

	return s.runWithFault(verb, story.Fault{}, words)
}

// useEnvFile gives the following commands --env-file with a file of the checkout, or no such flag if name is empty.
func (s *fakeSite) useEnvFile(name string) {
	s.laptop.selection.Options.EnvFiles = nil
	if name != "" {
		s.laptop.selection.Options.EnvFiles = []string{filepath.Join(s.laptop.directory, name)}
	}
}

// findOnHost returns the paths of a host's files, including its private state, that contain a text.
func (s *fakeSite) findOnHost(h *fakeHost, text string) (paths []string) {
	_ = filepath.WalkDir(h.root, func(path string, _ fs.DirEntry, _ error) error { // a host need not have any file
		if content, _ := os.ReadFile(path); strings.Contains(string(content), text) {
			paths = append(paths, strings.TrimPrefix(path, h.root))
		}
		return nil
	})

	return paths
}

// refusingTransport fails each request with its error.
type refusingTransport struct{ err error }

func (t refusingTransport) RoundTrip(*http.Request) (*http.Response, error) { return nil, t.err }

func (a *fakeAgent) ReadOwnership(_ context.Context, directory string) (mounted.Ownership, error) {
	ownership := mounted.ReadOwnership(a.host.root + directory)
	for i, claim := range ownership.Claims {
		ownership.Claims[i].Directory = strings.TrimPrefix(claim.Directory, a.host.root)
	}

	return ownership, nil
}

func (a *fakeAgent) ClaimDirectory(ctx context.Context, claim mounted.Claim) (owners []string, _ error) {
	claim.Directory = a.host.root + claim.Directory
	err := a.site.step(ctx, true, func() (err error) {
		owners, err = mounted.ClaimDirectory(claim)
		return err
	})

	return owners, err
}
