package dropin

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/internal/setup"
	"github.com/docker/libnetwork/internal/util/durable"
)

const (
	// envSession holds a session as JSON.
	envSession = "DNET_COMPOSE_WITH"
	// configName is the settings file of Docker's client, and pluginDirectoriesKey its setting for further plugins.
	configName           = "config.json"
	pluginDirectoriesKey = "cliPluginsExtraDirs"
)

// session describes a "dnet compose with" to the programs that run under it. It is the zero value outside of one.
type session struct {
	// Project is the project's name, and Address that of the socket of all hosts.
	Project, Address string
	// Plugin and Standalone are the paths that "docker compose" and "docker-compose" had before.
	Plugin, Standalone string
	// Docker has the user's own values of dockerVariables, as NAME=VALUE.
	Docker []string
}

// dockerVariables returns the names of the variables that select a Docker, or turn on TLS.
func dockerVariables() []string {
	return []string{"DOCKER_HOST", "DOCKER_CONTEXT", "DOCKER_TLS", "DOCKER_TLS_VERIFY", "DOCKER_CERT_PATH"}
}

func readSession() (s session) {
	_ = json.Unmarshal([]byte(os.Getenv(envSession)), &s) // it is empty outside of a session

	return s
}

func (s session) findCompose(isPlugin bool) string {
	if isPlugin {
		return s.Plugin
	}

	return cmp.Or(s.Standalone, s.Plugin)
}

// RestoreDocker selects the user's own Docker again if this process runs under "dnet compose with". Otherwise the
// socket of all hosts would be mistaken for the local Docker.
func RestoreDocker() error { return readSession().restoreDocker() }

func (s session) restoreDocker() error {
	if s.Address == "" || s.Address != os.Getenv("DOCKER_HOST") { // there is no session, or the user has set it since
		return nil
	}

	err := os.Unsetenv("DOCKER_HOST")
	for _, variable := range s.Docker {
		name, value, _ := strings.Cut(variable, "=")
		err = errors.Join(err, os.Setenv(name, value))
	}

	return err
}

// Environment is the environment of a command under "dnet compose with".
type Environment struct {
	// Variables are all of the command's variables, as NAME=VALUE.
	Variables []string

	// programs is the directory with the link docker-compose.
	programs string
	// userConfig is the user's config.json, and privateConfig its copy, which had the contents copied at first.
	userConfig, privateConfig string
	copied                    []byte
}

// NewEnvironment returns an environment in which Docker's client uses the socket at address, and in which this package
// stands in for Compose. It creates its files in a private directory. Docker's client looks for plugins only where its
// configuration says, so the command gets a copy of that; see Environment.SaveSettings.
func NewEnvironment(directory, projectName, address string) (*Environment, error) {
	userDirectory, err := filepath.Abs(setup.DockerConfig(os.Getenv))
	if err != nil {
		return nil, err
	}

	e := &Environment{
		programs:      filepath.Join(directory, "bin"),
		userConfig:    filepath.Join(userDirectory, configName),
		privateConfig: filepath.Join(directory, "docker", configName),
	}
	if err := errors.Join(e.linkProgram(), e.copyConfig()); err != nil {
		return nil, err
	}

	s := readSession()
	if s.Project == "" { // otherwise the search would find the link of the outer session
		s.Plugin = setup.FindComposePlugin(userDirectory)
		s.Standalone, _ = exec.LookPath(setup.ComposeName) // without it, the plugin does its work
	}
	s.Project = projectName
	s.Address = address
	s.Docker = nil

	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); slices.Contains(dockerVariables(), name) {
			s.Docker = append(s.Docker, variable)
		} else {
			e.Variables = append(e.Variables, variable)
		}
	}

	encoded, _ := json.Marshal(s) // it has only strings
	e.Variables = append(e.Variables,
		envSession+"="+string(encoded),
		"DOCKER_HOST="+address,
		"DOCKER_CONFIG="+filepath.Dir(e.privateConfig),
		"PATH="+e.programs+string(os.PathListSeparator)+os.Getenv("PATH"),
	)

	return e, nil
}

// LookPath returns the program that a name means in the environment.
func (e *Environment) LookPath(name string) string {
	if name == setup.ComposeName {
		return filepath.Join(e.programs, name)
	}

	return name
}

// linkProgram provides this program as docker-compose. Unlike a script, a link works on a file system with noexec.
func (e *Environment) linkProgram() error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if err := os.Mkdir(e.programs, 0o700); err != nil {
		return err
	}

	return os.Symlink(self, filepath.Join(e.programs, setup.ComposeName))
}

// copyConfig creates a configuration directory whose first place for plugins is e.programs.
func (e *Environment) copyConfig() error {
	original, _ := os.ReadFile(e.userConfig)
	e.copied = editPluginDirectories(original, func(paths []string) []string { return slices.Insert(paths, 0, e.programs) })

	return CopyConfig(filepath.Dir(e.userConfig), filepath.Dir(e.privateConfig), e.copied)
}

// CopyConfig creates a configuration directory for Docker's client that has some text as its config.json. Its other entries
// are links to those of the user's directory, whose path must be absolute.
func CopyConfig(userDirectory, directory string, text []byte) error {
	if err := os.Mkdir(directory, 0o700); err != nil {
		return err
	}

	entries, _ := os.ReadDir(userDirectory) // Docker's client also does without a directory that it cannot read
	for _, entry := range entries {
		if entry.Name() == configName {
			continue
		}
		if err := os.Symlink(filepath.Join(userDirectory, entry.Name()), filepath.Join(directory, entry.Name())); err != nil {
			return err
		}
	}

	return os.WriteFile(filepath.Join(directory, configName), text, 0o600)
}

// SaveSettings writes the private config.json back to the user's if the command has changed it, as docker login does.
func (e *Environment) SaveSettings() error {
	text, err := os.ReadFile(e.privateConfig)
	if errors.Is(err, fs.ErrNotExist) || bytes.Equal(text, e.copied) {
		return nil
	}
	if err != nil {
		return err
	}

	text = editPluginDirectories(text, func(paths []string) []string {
		return slices.DeleteFunc(paths, func(path string) bool { return path == e.programs })
	})

	// An existing file is written in place, so that it keeps its owner under sudo, and stays a link if it is one.
	if err := durable.MkdirAll(filepath.Dir(e.userConfig), 0o700); err != nil {
		return err
	}

	return os.WriteFile(e.userConfig, text, 0o600)
}

// editPluginDirectories returns a config.json with other places for plugins. A malformed file counts as empty, as it
// does for Docker's client.
func editPluginDirectories(text []byte, edit func([]string) []string) []byte {
	var settings map[string]json.RawMessage
	if json.Unmarshal(text, &settings) != nil || settings == nil {
		settings = map[string]json.RawMessage{}
	}

	var paths []string
	_ = json.Unmarshal(settings[pluginDirectoriesKey], &paths) // it is usually missing
	delete(settings, pluginDirectoriesKey)
	if paths = edit(paths); len(paths) > 0 {
		settings[pluginDirectoriesKey], _ = json.Marshal(paths) // it has only strings
	}

	edited, _ := json.MarshalIndent(settings, "", "\t") // it has come from JSON

	return edited
}
