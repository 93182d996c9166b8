package setup

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

const otherUID = 4242

func listChangedPaths(p *Plan) []string {
	var paths []string
	for _, c := range p.Changes {
		paths = append(paths, c.Path)
	}
	return paths
}

// newOwner returns a caller who is not root, and who owns a directory for Docker's plugins.
func newOwner(t *testing.T) (caller Caller, plugin string) {
	t.Helper()

	caller = Caller{UID: os.Geteuid(), Config: filepath.Join(t.TempDir(), ".docker")}
	plugin = filepath.Join(caller.Config, "cli-plugins", ComposeName)
	fixture.OK(t, os.MkdirAll(filepath.Dir(plugin), 0o755))
	if caller.UID == 0 {
		caller.UID = otherUID
		fixture.OK(t, os.Chown(filepath.Dir(plugin), otherUID, otherUID))
	}
	return caller, plugin
}

// The Compose that a user has chosen must stay in use, although the system has another one.
func TestRenamedComposeComesFirst(t *testing.T) {
	directory := t.TempDir()
	plugin := filepath.Join(directory, "own", ComposeName)
	packaged := filepath.Join(directory, "system", ComposeName)
	writeProgram(t, plugin, "own")
	writeProgram(t, packaged, "packaged")

	p := &Plan{}
	p.placeComposeScript(Options{}, plugin, filepath.Join(directory, "dnet-compose"), []string{packaged})
	fixture.OK(t, p.Apply())

	if out, err := exec.CommandContext(t.Context(), plugin, "version").CombinedOutput(); err != nil || string(out) != "own version\n" {
		t.Errorf("the script runs %q, %v; want the user's own Compose", out, err)
	}
}

func TestUserSetupChangesOnlyOwnDirectory(t *testing.T) {
	system := Options{Root: t.TempDir()} // it has no script
	for _, hasOwnCompose := range []bool{true, false} {
		caller, plugin := newOwner(t)
		want := []string{plugin}
		if hasOwnCompose {
			writeProgram(t, plugin, "own")
			want = []string{asideOf(plugin), plugin}
		}

		p := planOwnCompose(system, caller, "/usr/libexec/dnet/dnet-compose")
		if got := listChangedPaths(p); !slices.Equal(got, want) {
			t.Fatalf("the plan changes %q, want %q", got, want)
		}
		fixture.OK(t, p.Apply())
		if again := planOwnCompose(system, caller, "/usr/libexec/dnet/dnet-compose"); !IsComposeScript(plugin) || len(again.Changes) > 0 {
			t.Errorf("a second run changes %v", again.Changes)
		}

		fixture.OK(t, planOwnCompose(Options{Root: system.Root, Undo: true}, caller, "").Apply())
		if IsComposeScript(plugin) || exists(plugin) != hasOwnCompose || exists(asideOf(plugin)) {
			t.Errorf("--undo has not restored %s", plugin)
		}
	}
}

// Under "sudo -E", root has a user's configuration directory. The plan is not applied, since it is for this machine.
func TestRootSetupLeavesUsersAlone(t *testing.T) {
	owner, plugin := newOwner(t)
	writeProgram(t, plugin, "own")

	p := planSystemCompose(Options{}, Caller{Config: owner.Config}, "/usr/libexec/dnet/dnet-compose")
	for _, c := range p.Changes {
		if strings.Contains(c.Path+c.Is, owner.Config) {
			t.Errorf("root's plan has a user's path:\n%s", c)
		}
	}
	isAdvice := func(note string) bool {
		return strings.HasPrefix(note, plugin) && strings.HasSuffix(note, "run: dnet setup compose")
	}
	if !slices.ContainsFunc(p.Notes, isAdvice) {
		t.Errorf("the notes are %q", p.Notes)
	}
}

func TestSharedProgramIsRootsOwn(t *testing.T) {
	kerneltest.RequireRoot(t)
	top, err := os.MkdirTemp("/tmp", "setup") // all users can reach that
	fixture.OK(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(top) })
	fixture.OK(t, os.Chmod(top, 0o755))

	program := func(name string) string { return filepath.Join(top, name, "bin/dnet-compose") }
	for name, mode := range map[string]os.FileMode{"shared": 0o755, "closed": 0o700, "home": 0o755, "file": 0o755, "group": 0o775, "all": 0o757} {
		writeProgram(t, program(name), "dnet")
		fixture.OK(t, os.Chmod(program(name), 0o755))
		fixture.OK(t, os.Chmod(filepath.Dir(program(name)), 0o755))
		fixture.OK(t, os.Chmod(filepath.Join(top, name), mode))
	}
	fixture.OK(t, os.Chown(filepath.Join(top, "home"), otherUID, otherUID))
	fixture.OK(t, os.Chown(program("file"), otherUID, otherUID))
	fixture.OK(t, os.Symlink(filepath.Join(top, "home/bin"), filepath.Join(top, "shared/link")))

	unsafe := []string{program("home"), program("file"), program("group"), program("all"), filepath.Join(top, "shared/link/dnet-compose")}
	if got, err := chooseSharedProgram(unsafe); err == nil {
		t.Errorf("root would run %s", got)
	}
	if got, err := chooseSharedProgram(append(unsafe, program("closed"), program("shared"))); got != program("shared") {
		t.Errorf("got %q, %v; want the program that all users reach", got, err)
	}
}

func TestDirectoriesIgnoreTheUmask(t *testing.T) {
	root := t.TempDir()
	writeProgram(t, filepath.Join(root, "/usr/libexec/dnet/dnet-compose"), "dnet")
	p, err := Compose(Options{Root: root}, Caller{})
	fixture.OK(t, err)

	defer syscall.Umask(syscall.Umask(0o027))
	fixture.OK(t, p.Apply())

	for path := filepath.Join(root, systemPlugins()[0]); path != filepath.Join(root, "usr"); path = filepath.Dir(path) {
		if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o755 {
			t.Errorf("other users cannot use %s: %v", path, err)
		}
	}
}

func TestChecksOfComposeScripts(t *testing.T) {
	root := t.TempDir()
	caller := Caller{UID: otherUID, Config: "/home/ann/.docker"}
	plugin := filepath.Join(root, systemPlugins()[0])
	own := filepath.Join(root, caller.Config, "cli-plugins", ComposeName)
	writeProgram(t, filepath.Join(root, "/usr/libexec/dnet/dnet-compose"), "dnet")
	writeProgram(t, plugin, "original")

	setUp := func(undo bool) {
		p, err := Compose(Options{Root: root, Undo: undo}, Caller{})
		fixture.OK(t, err)
		fixture.OK(t, p.Apply())
	}
	want := func(when, path, fix string) {
		t.Helper()
		found := append(CheckSystemCompose(root), CheckOwnCompose(root, caller)...)
		isRight := len(found) == 1 && found[0].Level == httpapi.LevelWarning && strings.Contains(found[0].Message, path) && found[0].Fix == fix
		if (path == "" && len(found) > 0) || (path != "" && !isRight) {
			t.Errorf("%s: got %+v, want %q for %q", when, found, fix, path)
		}
	}

	want("before the setup", "", "")
	setUp(false)
	want("after the setup", "", "")

	writeProgram(t, plugin, "upgraded")
	want("after an upgrade by Docker's instructions", plugin, "sudo dnet setup compose")
	setUp(false)
	want("after the fix", "", "")

	writeProgram(t, own, "own")
	want("with the user's own Compose", own, "dnet setup compose")
	p := &Plan{}
	p.placeComposeScript(Options{}, own, "/dnet-compose", nil)
	fixture.OK(t, p.Apply())
	want("after the user's setup", "", "")

	setUp(true)
	want("with only the user's setup", "", "")
	writeProgram(t, own, "upgraded")
	want("after the user's upgrade", own, "dnet setup compose")
}
