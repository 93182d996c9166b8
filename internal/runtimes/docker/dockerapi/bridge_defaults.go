package dockerapi

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"strings"

	"github.com/docker/libnetwork/internal/kernel/process"
)

// BridgeDefaults returns the options that the dockerd at a socket gives to each new bridge network. Its API does not
// report them, so they come from its command line and its configuration file.
func BridgeDefaults(socket string) (map[string]string, error) {
	arguments, directory, err := commandLine(socket)
	if err != nil {
		return nil, err
	}
	return readBridgeDefaults(arguments, directory)
}

// commandLine returns the arguments and the working directory of the dockerd at a socket.
func commandLine(socket string) (arguments []string, directory string, _ error) {
	pid := findDaemon(socket) // 0 if there is none, which makes the read below fail
	line, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	if err != nil {
		return nil, "", fmt.Errorf("%w: %w", ErrNoDaemon, err)
	}

	directory, _ = os.Readlink(fmt.Sprintf("/proc/%d/cwd", pid)) // only root may read it, and it is usually "/"
	return strings.Split(string(line), "\x00"), directory, nil
}

// ErrNoDaemon is returned if the settings of dockerd cannot be read because no such process is found.
var ErrNoDaemon = errors.New("find dockerd")

// findDaemon returns the PID of the dockerd that serves a socket, or 0 if this network namespace has no dockerd. If none
// is seen to have the socket, it returns the first one: only root can see that, and a proxy may serve the socket.
func findDaemon(socket string) int {
	ourNamespace, _ := os.Stat("/proc/thread-self/net/unix") // each network namespace has its own file

	var daemons []int
	for _, pid := range processes() {
		if !strings.Contains(process.Name(pid), "dockerd") {
			continue
		}
		itsNamespace, err := os.Stat(fmt.Sprintf("/proc/%d/net/unix", pid))
		if err == nil && os.SameFile(ourNamespace, itsNamespace) {
			daemons = append(daemons, pid)
		}
	}
	if len(daemons) == 0 {
		return 0
	}

	if holder, found := findDescriptor(daemons, socketsAt(socket, listening)); found {
		return holder.pid
	}
	return daemons[0]
}

// readBridgeDefaults returns the default bridge options of a dockerd with the given arguments and working directory.
// Its flags override its configuration file.
func readBridgeDefaults(arguments []string, directory string) (map[string]string, error) {
	var file struct {
		ByDriver map[string]map[string]string `json:"default-network-opts"`
	}
	if err := decodeConfigFile(arguments, directory, &file); err != nil {
		return nil, err
	}

	options := make(map[string]string)
	maps.Copy(options, file.ByDriver["bridge"])
	for _, flag := range flagValues(arguments, "default-network-opt") {
		if option, forBridge := strings.CutPrefix(flag, "bridge="); forBridge {
			name, value, _ := strings.Cut(option, "=")
			options[name] = value
		}
	}
	return options, nil
}
