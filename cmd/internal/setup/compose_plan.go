package setup

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// Caller is the user who runs a command.
type Caller struct {
	UID int
	// Config is the user's DockerConfig. Under "sudo -E", root has that of another user.
	Config string
	// SudoHome is the home directory of the user who has called sudo, or "".
	SudoHome string
}

// FindCaller returns the user of this process.
func FindCaller(getenv func(string) string) Caller {
	caller := Caller{UID: os.Geteuid(), Config: DockerConfig(getenv)}
	if name := getenv("SUDO_USER"); name != "" {
		if account, err := user.Lookup(name); err == nil {
			caller.SudoHome = account.HomeDir
		}
	}

	return caller
}

// SetupCommand returns the command with which the caller sets up their own plugins.
func (c Caller) SetupCommand() string {
	if c.UID == 0 {
		return "sudo dnet setup compose"
	}
	return "dnet setup compose"
}

// listPlugins returns the Compose plugins that come before the system's for the caller, below a root directory.
func (c Caller) listPlugins(root string) []string {
	return slices.DeleteFunc(userPlugins(filepath.Join(root, c.Config)), func(path string) bool {
		_, err := os.Stat(path)
		return err != nil || slices.ContainsFunc(systemPlugins(), func(other string) bool { return isSameEntry(path, filepath.Join(root, other)) })
	})
}

// mayChange reports whether the caller's setup may put a script at a path. That of root must be safe from other users, and
// that of a user must be in a directory of their own.
func (c Caller) mayChange(path string) bool {
	if c.UID == 0 {
		return onlyRootCanWrite(filepath.Dir(path))
	}
	return isOwnedBy(filepath.Dir(path), c.UID)
}

// Compose returns the plan for "dnet setup compose". It puts scripts before Docker's Compose, which pass the commands
// for dnet's projects to dnet compose. Root's plan is for all users. Another user's changes only that user's directory.
func Compose(o Options, caller Caller) (*Plan, error) {
	isForAll := caller.UID == 0 || !o.live()
	program, err := findComposeProgram(o, isForAll)
	if err != nil && !o.Undo {
		return nil, err
	}

	if isForAll {
		return planSystemCompose(o, caller, program), nil
	}
	return planOwnCompose(o, caller, program), nil
}

// findComposeProgram returns the dnet-compose that the scripts run. Root runs the scripts for all users too, so their
// program must not be one that another user can replace.
func findComposeProgram(o Options, isForAll bool) (string, error) {
	programs := []string{"/usr/libexec/dnet/dnet-compose", "/usr/local/bin/dnet-compose"}
	if self, err := os.Executable(); err == nil && o.live() { // dnet looks there first too
		programs = slices.Insert(programs, 0, filepath.Join(filepath.Dir(self), "dnet-compose"))
	}

	programs = slices.DeleteFunc(programs, func(path string) bool { return o.installed(path) == "" })
	if len(programs) == 0 {
		return "", errNotInstalled("dnet-compose")
	}
	if !isForAll || !o.live() {
		return programs[0], nil
	}

	return chooseSharedProgram(programs)
}

// chooseSharedProgram returns the first of some programs that only root can replace, preferably one that all users reach.
func chooseSharedProgram(programs []string) (string, error) {
	safe := slices.DeleteFunc(slices.Clone(programs), func(path string) bool { return !onlyRootCanWrite(path) })
	if len(safe) == 0 {
		return "", cnm.E("", cnm.Forbidden, fmt.Errorf("root would run %s, which another user can replace; "+
			"install the package, or run this command without sudo to set up only your own account", programs[0]))
	}

	if i := slices.IndexFunc(safe, func(path string) bool { return findClosedPath(path) == "" }); i >= 0 {
		return safe[i], nil
	}
	return safe[0], nil
}

// planSystemCompose plans the scripts for all users, and for root's own plugins.
func planSystemCompose(o Options, caller Caller, program string) *Plan {
	p := &Plan{}
	system := systemPlugins()
	p.placeComposeScript(o, system[0], program, system[1:])

	var own []string
	if o.live() {
		own = slices.DeleteFunc(caller.listPlugins("/"), func(path string) bool { return !caller.mayChange(path) })
	}
	for _, path := range own {
		p.placeComposeScript(o, path, program, system)
	}
	p.placeComposeScript(o, standalonePath, program, slices.Concat([]string{"/usr/bin/" + ComposeName}, own, system))

	p.noteOtherUsers(o, caller, own)
	if o.Undo {
		return p
	}

	if packaged := "/usr/bin/" + ComposeName; o.installed(packaged) != "" {
		p.note("%s stays Docker's own, so a crontab that uses docker-compose needs /usr/local/bin first in its PATH", packaged)
	}
	for _, path := range []string{system[0], program} {
		if closed := findClosedPath(path); closed != "" && o.live() {
			p.note("other users cannot reach %s, and so get Docker's own Compose; the mode of %s keeps them out", path, closed)
		}
	}
	return p
}

// noteOtherUsers names the plugins that come before root's script for their users. Root does not write into the
// directories of other users.
func (p *Plan) noteOtherUsers(o Options, caller Caller, own []string) {
	command := "dnet setup compose"
	if o.Undo {
		command += " --undo"
	}

	const plugin = ".docker/cli-plugins/" + ComposeName
	paths, _ := filepath.Glob(filepath.Join(o.Root, "/home/*", plugin)) // the pattern is valid
	paths = append(paths, filepath.Join(o.Root, "/root", plugin))
	if o.live() {
		paths = append(paths, caller.listPlugins("/")...)
		paths = append(paths, filepath.Join("/", caller.SudoHome, plugin))
	}

	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		if _, err := os.Stat(path); err == nil && !slices.Contains(own, path) && IsComposeScript(path) == o.Undo {
			p.note("%s comes first for its user; as that user, and without sudo, also run: %s", path, command)
		}
	}
}

// planOwnCompose plans the scripts in the caller's own plugin directories.
func planOwnCompose(o Options, caller Caller, program string) *Plan {
	p := &Plan{}
	system := systemPlugins()
	hasSystemScript := IsComposeScript(filepath.Join(o.Root, system[0]))
	o.Root = "" // the caller's paths are complete

	own := caller.listPlugins("/")
	if len(own) == 0 && !hasSystemScript {
		p.placeComposeScript(o, filepath.Join(caller.Config, "cli-plugins", ComposeName), program, system)
	}
	for _, path := range own {
		if caller.mayChange(path) {
			p.placeComposeScript(o, path, program, system)
		} else if IsComposeScript(path) == o.Undo {
			p.note("%s comes first for you, but its directory is not yours; remove that from cliPluginsExtraDirs in %s",
				path, filepath.Join(caller.Config, "config.json"))
		}
	}
	for i := range p.Changes {
		p.Changes[i].Private = true
	}

	switch {
	case o.Undo && hasSystemScript:
		p.note("the scripts for all users stay; to remove them too, use: sudo dnet setup compose --undo")
	case !o.Undo && !hasSystemScript:
		p.note(`this covers only your own "docker compose"; for docker-compose, sudo and other users, use: sudo dnet setup compose`)
	}
	return p
}
