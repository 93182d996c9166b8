package fleet

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/dropin"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/internal/setup"
)

// This file builds the environment of Docker's client. A deployment must not depend on the machine that runs it, so the
// proxies, the default platform, the builder and the engine of a machine outside the cluster are left out.

// ClientSettings are the variables that Docker's client gets in place of the user's, when it acts on a host.
type ClientSettings struct {
	// always applies to each call, and forBuilds to a build that does not use this machine's own socket.
	always, forBuilds []string
}

// NewClientSettings prepares the settings in a private directory. isOutside is true on a machine that is no host of the project.
func NewClientSettings(directory string, isOutside bool) (ClientSettings, error) {
	var settings ClientSettings

	userConfig, err := filepath.Abs(setup.DockerConfig(os.Getenv))
	if err != nil {
		return settings, err
	}

	buildx := filepath.Join(directory, "buildx")
	if err := prepareBuildx(cmp.Or(os.Getenv("BUILDX_CONFIG"), filepath.Join(userConfig, "buildx")), buildx); err != nil {
		return settings, err
	}
	settings.forBuilds = []string{"BUILDX_CONFIG=" + buildx}

	if !isOutside {
		return settings, nil
	}
	settings.forBuilds = append(settings.forBuilds, "BUILDX_BUILDER=") // unlike an unset variable, this hides that of .env too

	text, hasProxies := readWithoutProxies(userConfig)
	if !hasProxies {
		return settings, nil
	}

	private := filepath.Join(directory, "docker")
	settings.always = []string{"DOCKER_CONFIG=" + private}

	return settings, dropin.CopyConfig(userConfig, private, text)
}

// readWithoutProxies returns a directory's config.json without the proxies, which Docker's client would put into each new
// container and each build.
func readWithoutProxies(directory string) (_ []byte, hasProxies bool) {
	var settings map[string]json.RawMessage
	text, _ := os.ReadFile(filepath.Join(directory, "config.json"))
	_ = json.Unmarshal(text, &settings) // Docker's client also ignores a missing or malformed file

	count := len(settings)
	maps.DeleteFunc(settings, func(key string, _ json.RawMessage) bool { return strings.EqualFold(key, "proxies") })
	text, _ = json.Marshal(settings) // it has come from JSON

	return text, len(settings) < count
}

// prepareBuildx creates a configuration directory for buildx that has the user's builders, for --builder, but selects none.
// In the user's own directory, buildx would also forget the selected builder, because each command has a new socket.
func prepareBuildx(userDirectory, directory string) error {
	if err := os.Mkdir(directory, 0o700); err != nil {
		return err
	}

	// By this ID, BuildKit recognizes a build context of which it already has most files.
	name, _ := os.Hostname()
	id := fmt.Appendf(nil, "%.8x", sha256.Sum256([]byte(name+userDirectory)))
	err := os.WriteFile(filepath.Join(directory, ".buildNodeID"), id, 0o600)

	instances, _ := filepath.Abs(filepath.Join(userDirectory, "instances")) // the caller has found the current directory
	if _, statErr := os.Stat(instances); statErr == nil {
		err = errors.Join(err, os.Symlink(instances, filepath.Join(directory, "instances")))
	}

	return err
}

// ForgetDefaultPlatform removes the exported default platform from this process, and reports whether there was one. It is for
// a machine outside the cluster. A project that was loaded before still has the variable.
func ForgetDefaultPlatform() bool {
	_, isSet := os.LookupEnv(project.EnvDefaultPlatform)

	return isSet && os.Unsetenv(project.EnvDefaultPlatform) == nil
}

// buildEnvironment returns the variables of Docker's client for a call on a host, which it reaches at a socket. h is nil for
// the user's own Docker.
func (s ClientSettings) buildEnvironment(h *Host, socket string, call DockerCall) []string {
	env := append(os.Environ(), setup.ComposeBypass+"=1") // so that "docker compose" does not come back here
	if h == nil {
		return env
	}

	// A host is reached through a plain local socket.
	env = slices.DeleteFunc(env, func(variable string) bool { return strings.HasPrefix(variable, "DOCKER_TLS") })
	env = append(env, s.always...)
	if !call.Builds {
		return env
	}

	// Some releases of Compose do not pass --host on to buildx. Other calls lack the variable, which a Compose file may use.
	env = append(env, "DOCKER_HOST=unix://"+socket, "DOCKER_CONTEXT=")
	if socket != h.Socket {
		env = append(env, s.forBuilds...)
	}

	return env
}
