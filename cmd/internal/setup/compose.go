package setup

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// These constants are the interface between the scripts that Compose installs and the program dnet-compose.
const (
	// ComposeName is the file name of Docker's Compose plugin, and of the standalone program.
	ComposeName = "docker-compose"
	// ComposeFlag is the first argument with which a script calls dnet-compose. The script's path and arguments follow.
	ComposeFlag = "--docker-compose"
	// ComposeBypass is the variable that, unless it is empty, leaves a command to Docker's own Compose. dnet compose
	// sets it for its own calls.
	ComposeBypass = "DNET_COMPOSE_BYPASS"
)

const (
	// composeHeader begins each of the scripts.
	composeHeader = "#!/bin/sh\n" + marker + "\n"
	// asideName is the name that a Compose gets if a script takes its place. Docker takes no such file for a plugin.
	asideName = "compose.before-dnet"
	// standalonePath is the place of the script for the command docker-compose.
	standalonePath = "/usr/local/bin/" + ComposeName
)

// systemPlugins returns the places at which Docker's client looks for Compose after the user's own, in its order.
func systemPlugins() []string {
	var paths []string
	for _, directory := range []string{"/usr/local/lib", "/usr/local/libexec", "/usr/lib", "/usr/libexec"} {
		paths = append(paths, directory+"/docker/cli-plugins/"+ComposeName)
	}

	return paths
}

// DockerConfig returns the configuration directory of Docker's client.
func DockerConfig(getenv func(string) string) string {
	return cmp.Or(getenv("DOCKER_CONFIG"), filepath.Join(cmp.Or(getenv("HOME"), "/root"), ".docker"))
}

// userPlugins returns the places for Compose that Docker's client with a configuration directory tries first.
func userPlugins(config string) []string {
	var settings struct{ CLIPluginsExtraDirs []string }
	text, _ := os.ReadFile(filepath.Join(config, "config.json"))
	_ = json.Unmarshal(text, &settings) // Docker's client also ignores a missing or malformed file

	var paths []string
	for _, directory := range append(settings.CLIPluginsExtraDirs, filepath.Join(config, "cli-plugins")) {
		paths = append(paths, filepath.Join(directory, ComposeName))
	}

	return paths
}

// FindComposePlugin returns the program that "docker compose" runs with a configuration directory, or "".
func FindComposePlugin(config string) string {
	return Options{}.installed(append(userPlugins(config), systemPlugins()...)...)
}

// IsComposeScript reports whether a file is one of the scripts that Compose installs.
func IsComposeScript(path string) bool { return readComposeScript(path) != "" }

// readComposeScript returns the contents of one of the scripts, or "" for any other file, which may be a large program.
func readComposeScript(path string) string {
	const maxScript = 64 << 10

	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() { // opening a user's pipe would block
		return ""
	}

	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close() //nolint:errcheck // read only

	text, _ := io.ReadAll(io.LimitReader(file, maxScript)) // an unreadable file is not ours
	if !strings.HasPrefix(string(text), composeHeader) {
		return ""
	}

	return string(text)
}

// isSameEntry reports whether two paths name one entry of one directory.
func isSameEntry(one, other string) bool {
	first, firstErr := os.Lstat(one)
	second, secondErr := os.Lstat(other)

	return firstErr == nil && secondErr == nil && os.SameFile(first, second)
}

// asideOf returns the path to which the setup renames the Compose whose place a script takes.
func asideOf(path string) string { return filepath.Join(filepath.Dir(path), asideName) }

// placeComposeScript plans to put a script at a path, or to remove it. A Compose that is there is renamed, and becomes
// the first of the script's fallbacks.
func (p *Plan) placeComposeScript(o Options, path, program string, fallbacks []string) {
	aside := asideOf(path)
	script := composeScript(program, slices.Concat([]string{aside}, fallbacks))

	path = filepath.Join(o.Root, path)
	aside = filepath.Join(o.Root, aside)

	var installed string
	info, err := os.Lstat(path)
	exists := err == nil
	if exists && info.Mode().IsRegular() { // a link to a script is the user's
		installed = readComposeScript(path)
	}
	_, err = os.Lstat(aside)
	hasAside := err == nil

	switch {
	case o.Undo && installed != "" && hasAside:
		p.Changes = append(p.Changes, Change{Path: path, Was: installed, Executable: true}, Change{Path: path, From: aside})
	case o.Undo && installed != "":
		p.Changes = append(p.Changes, Change{Path: path, Was: installed, Executable: true})
	case o.Undo && exists && hasAside:
		p.note("%s has been replaced since the setup, and stays; you may delete the older %s", path, aside)
	case o.Undo || installed == script:
	case exists && installed == "":
		p.Changes = append(p.Changes, Change{Path: aside, From: path}, Change{Path: path, Is: script, Executable: true})
	default:
		p.Changes = append(p.Changes, Change{Path: path, Was: installed, Is: script, Executable: true})
	}
}

// composeScript returns a script that runs dnet-compose, or else the first of the fallbacks that exists. So Compose
// keeps working after dnet has been removed, and dnet's own calls do not wait for a second start of dnet-compose.
func composeScript(program string, fallbacks []string) string {
	var words []string
	for _, path := range fallbacks {
		words = append(words, shellcmd.Word(path))
	}

	// A fallback may be a link to the script, hence -ef.
	return composeHeader + fmt.Sprintf(`# Passes the commands for dnet's projects to dnet compose. To remove it, run: dnet setup compose --undo
if [ -z "$%s" ] && [ "$1" != docker-cli-plugin-metadata ] && [ -x %s ]; then
	exec %[2]s %s "$0" "$@"
fi
for compose in %s; do
	if [ -x "$compose" ] && ! [ "$compose" -ef "$0" ]; then
		exec "$compose" "$@"
	fi
done
echo "$0: Docker Compose is not installed" >&2
exit 127
`, ComposeBypass, shellcmd.Word(program), ComposeFlag, strings.Join(words, " "))
}
