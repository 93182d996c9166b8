package project

import (
	"errors"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/mounted"
)

// Every project is a checkout with a directory on the hosts, and all paths of a plan are those of the hosts. The line
// "project: directory PATH" names that directory. Without the line, it has the path of the checkout.

// directoryLine matches the line that names the project's directory on the hosts.
var directoryLine = regexp.MustCompile(`^\s*project\s*:\s*directory(?:\s+(.*?))?\s*$`)

// nameVariable matches the only variable that a directoryLine may have.
var nameVariable = regexp.MustCompile(`\$(\{COMPOSE_PROJECT_NAME\}|COMPOSE_PROJECT_NAME\b)`)

// Checkout is the directory from which a command reads the project's files.
type Checkout struct {
	// Directory is on the local machine. It is empty if the command has none of the project's files.
	Directory string
	// IsInPlace is true if the project is deployed from its own directory on a host of the cluster. That host takes part in
	// every command, and the other hosts mirror its files, with their owners. The following fields are then empty.
	IsInPlace bool

	// ComposeFiles are the user's own, without the PathsFile.
	ComposeFiles []string
	// Private lists the files that a mount of the whole directory leaves out, besides the services' env files and secrets.
	Private []string
	// PersonalPaths lists the mounts outside the project that depend on the user's home directory, or on the checkout's place.
	PersonalPaths []string
}

// DirectoryLine returns a line for compose.hosts that suggests a directory for a project.
func DirectoryLine(project string) string { return "project: directory /srv/" + project }

// setDirectory sets f.HostDirectory from the path in a directoryLine.
func (f *hostsFile) setDirectory(text, projectName string) error {
	text = nameVariable.ReplaceAllLiteralString(text, projectName)
	directory := path.Clean(text)

	// dnet closes the directory to other users, and deletes files in it, so it must not be one such as /srv.
	isShared := path.Dir(directory) == "/" || IsSystemPath(directory)
	if !path.IsAbs(text) || isShared {
		return errors.New("want an absolute path that only this project uses, as in: " + DirectoryLine("shop"))
	}
	if strings.ContainsAny(text, `:$"'`) {
		return errors.New("the directory must have no colon, variable or quotation mark, except ${COMPOSE_PROJECT_NAME}")
	}
	if f.HostDirectory != "" {
		return errors.New("an earlier line names the project's directory too")
	}

	f.HostDirectory = directory

	return nil
}

// Directory returns the project's directory on the hosts.
func (p *Project) Directory() string { return p.Model.WorkingDir }

// HasFiles reports whether the command has the project's files.
func (p *Project) HasFiles() bool { return p.Checkout.Directory != "" }

// WithCheckout returns the project with its paths below a directory of the hosts, and with its files in a checkout.
func (p Project) WithCheckout(directory string, checkout Checkout) *Project {
	moved := *p.Model
	moved.WorkingDir = directory

	p.Model = &moved
	p.Checkout = checkout

	return &p
}

// UserFiles returns the user's own Compose files, without the PathsFile of a checkout.
func (p *Project) UserFiles() []string {
	if len(p.Checkout.ComposeFiles) > 0 {
		return p.Checkout.ComposeFiles
	}

	return p.ComposeFiles
}

// LocalPath returns the place in the checkout that corresponds to a path on the hosts.
func (p *Project) LocalPath(hostPath string) string {
	local, _ := mounted.Rebase(hostPath, p.Directory(), p.Checkout.Directory) // any other path stays

	return local
}

// pathsFile is a Compose file that moves a project's paths to another directory.
type pathsFile struct {
	Services map[string]servicePaths `yaml:"services"`
	Secrets  map[string]filePath     `yaml:"secrets,omitempty"`
	Configs  map[string]filePath     `yaml:"configs,omitempty"`
	Volumes  map[string]devicePath   `yaml:"volumes,omitempty"`
}

type servicePaths struct {
	// Compose merges the mounts by their targets.
	Volumes []bindMount                    `yaml:"volumes,omitempty"`
	Develop *Replaced[types.DevelopConfig] `yaml:"develop,omitempty"`
}

type bindMount struct {
	Type        string       `yaml:"type"`
	Source      string       `yaml:"source"`
	Target      string       `yaml:"target"`
	ReadOnly    bool         `yaml:"read_only,omitempty"`
	Consistency string       `yaml:"consistency,omitempty"`
	Bind        *bindOptions `yaml:"bind,omitempty"`
}

// bindOptions spells out create_host_path, whose default differs between the releases of Compose.
type bindOptions struct {
	SELinux        string `yaml:"selinux,omitempty"`
	Propagation    string `yaml:"propagation,omitempty"`
	Recursive      string `yaml:"recursive,omitempty"`
	CreateHostPath bool   `yaml:"create_host_path"`
}

type filePath struct {
	File string `yaml:"file"`
}

type devicePath struct {
	Options map[string]string `yaml:"driver_opts"`
}

// PathsFile returns a Compose file that moves the mounts' sources from the project's local directory to HostDirectory.
// Compose still reads everything else, such as env_file and build contexts, from the local directory.
func (p *Project) PathsFile() ([]byte, error) {
	file := pathsFile{
		Services: map[string]servicePaths{},
		Secrets:  map[string]filePath{},
		Configs:  map[string]filePath{},
		Volumes:  map[string]devicePath{},
	}

	for name, s := range p.Services {
		file.Services[name] = p.moveServicePaths(s)
	}
	for name, secret := range p.Model.Secrets {
		if moved, isMoved := p.moveToHosts(secret.File); isMoved {
			file.Secrets[name] = filePath{File: moved}
		}
	}
	for name, config := range p.Model.Configs {
		if moved, isMoved := p.moveToHosts(config.File); isMoved {
			file.Configs[name] = filePath{File: moved}
		}
	}
	for name, volume := range p.Model.Volumes {
		if moved, isMoved := p.moveToHosts(BindDevice(volume.DriverOpts)); isMoved {
			file.Volumes[name] = devicePath{Options: map[string]string{"device": moved}}
		}
	}

	return EncodeComposeFile(file)
}

// moveToHosts returns the path that a local one has on the hosts. The project must not be a result of WithCheckout.
func (p *Project) moveToHosts(local string) (_ string, isMoved bool) {
	return mounted.Rebase(local, p.Directory(), p.HostDirectory)
}

func (p *Project) moveServicePaths(s types.ServiceConfig) servicePaths {
	var moved servicePaths

	for _, v := range s.Volumes {
		source, isMoved := p.moveToHosts(v.Source)
		if !isMoved || v.Type != types.VolumeTypeBind {
			continue
		}

		mount := bindMount{Type: v.Type, Source: source, Target: v.Target, ReadOnly: v.ReadOnly, Consistency: v.Consistency}
		if v.Bind != nil {
			mount.Bind = &bindOptions{
				SELinux:        v.Bind.SELinux,
				Propagation:    v.Bind.Propagation,
				Recursive:      v.Bind.Recursive,
				CreateHostPath: bool(v.Bind.CreateHostPath),
			}
		}
		moved.Volumes = append(moved.Volumes, mount)
	}

	// No deployment uses these paths, but Compose's checksum of the settings covers them. Each checkout would
	// therefore recreate the containers.
	if s.Develop != nil {
		watch := slices.Clone(s.Develop.Watch)
		for i := range watch {
			watch[i].Path, _ = p.moveToHosts(watch[i].Path)
		}
		moved.Develop = &Replaced[types.DevelopConfig]{types.DevelopConfig{Watch: watch}}
	}

	return moved
}

// PrivatePaths returns the paths on the hosts of the checkout's files that hold any service's variables and secrets.
// A mount of the whole directory leaves them out. A file that is mounted by its name, or with a subdirectory, is copied.
func (p *Project) PrivatePaths() []string {
	candidates := slices.Clone(p.Checkout.Private)
	if len(candidates) == 0 {
		return nil
	}

	for _, s := range p.Services {
		for _, file := range s.EnvFiles {
			candidates = append(candidates, file.Path)
		}
	}
	for i, local := range candidates {
		candidates[i], _ = mounted.Rebase(local, p.Checkout.Directory, p.Directory())
	}
	for _, secret := range p.Model.Secrets {
		candidates = append(candidates, secret.File)
	}

	mounts := p.CopiedMounts(p.All())
	private := lists.Filter(candidates, func(candidate string) bool {
		isInMountedSubdirectory := slices.ContainsFunc(mounts, func(root string) bool {
			return root != p.Directory() && root != candidate && mounted.Below(candidate, root)
		})
		return mounted.Below(candidate, p.Directory()) && !isInMountedSubdirectory
	})

	return lists.SortUnique(private)
}

// DaemonAddress returns the value of --host with which dnet reaches the host's daemon from another machine.
func (h Host) DaemonAddress() string {
	return sshAddress(h.SSHDestination(), h.login())
}
