package dockerapi

import (
	"cmp"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// Settings holds the settings of dockerd that its API does not report, or that are needed while it does not answer.
type Settings struct {
	DataRoot string
	// StopTimeout applies to containers that have none of their own. It can be set since Docker 29.7.
	StopTimeout time.Duration
}

// Settings reads dockerd's command line and configuration file. An unreadable setting has Docker's default. The client
// must come from [New].
func (c *Client) Settings() Settings {
	process := filepath.Join("/proc", strconv.Itoa(c.guard.pid()))
	line, _ := os.ReadFile(filepath.Join(process, "cmdline")) // empty unless dockerd runs
	directory, _ := os.Readlink(filepath.Join(process, "cwd"))
	return readSettings(strings.Split(string(line), "\x00"), directory)
}

func readSettings(arguments []string, directory string) Settings {
	file := struct {
		DataRoot    string `json:"data-root"`
		StopTimeout int    `json:"default-stop-timeout"`
	}{StopTimeout: 10}
	_ = decodeConfigFile(arguments, directory, &file) // dockerd does not load a malformed file either
	if seconds, err := strconv.Atoi(FlagValue(arguments, "default-stop-timeout")); err == nil {
		file.StopTimeout = seconds
	}
	return Settings{
		DataRoot:    absolute(cmp.Or(FlagValue(arguments, "data-root"), file.DataRoot, "/var/lib/docker"), directory),
		StopTimeout: time.Duration(file.StopTimeout) * time.Second,
	}
}

func absolute(path, directory string) string {
	if strings.HasPrefix(path, "/") {
		return path
	}
	return filepath.Join("/", directory, path)
}

// FlagValue returns the last value of a long flag, which is empty if the flag is absent.
func FlagValue(arguments []string, name string) string {
	values := flagValues(arguments, name)
	if len(values) == 0 {
		return ""
	}
	return values[len(values)-1]
}

// flagValues returns all values of a long flag, given as "--name=value" or "--name value".
func flagValues(arguments []string, name string) (values []string) {
	for i, argument := range arguments {
		if rest, found := strings.CutPrefix(argument, "--"+name+"="); found {
			values = append(values, rest)
		} else if argument == "--"+name && i+1 < len(arguments) {
			values = append(values, arguments[i+1])
		}
	}
	return values
}
