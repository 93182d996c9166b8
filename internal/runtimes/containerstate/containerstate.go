// Package containerstate describes a container's state in words, from the inspect reply of Docker or podman.
// "dnet why" and "dnet compose ps" both use it, so that they agree.
package containerstate

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/util/plaintext"
)

const (
	// killedCode is the exit code of a container whose main process has got SIGKILL.
	killedCode = 137
	// maxQuoted is the number of bytes that are shown of an error or of a health check's output.
	maxQuoted = 300
)

// Inspection holds the fields of the response to GET /containers/ID/json that [Describe] reads.
type Inspection struct {
	RestartCount int
	State        State
	HostConfig   struct {
		RestartPolicy struct{ Name string }
	}
}

// State is the field of that name in an inspect reply.
type State struct {
	Status    string
	OOMKilled bool
	ExitCode  int
	// Error is the reason why the last start failed.
	Error     string
	StartedAt time.Time
	Health    Health
}

// Health is the state of a container's health check. Status is empty if it has none.
type Health struct {
	Status string
	// Log has the latest results, oldest first.
	Log []CheckResult
}

// CheckResult is the result of one run of a health check.
type CheckResult struct {
	ExitCode int
	Output   string
}

// Cause classifies the states that the container's log does not explain. Hosts send these values to each other.
type Cause string

// The values of [Cause]. It is empty for any other state.
const (
	StartFailed   Cause = "start-failed"
	Rebooted      Cause = "rebooted"
	CheckFailed   Cause = "check-failed"
	Removed       Cause = "removed"
	DockerStopped Cause = "docker-stopped"
	HostOff       Cause = "host-off"
	// HostNetwork and SharedNetwork are those of a running container that has no network namespace of its own.
	HostNetwork   Cause = "host-network"
	SharedNetwork Cause = "shared-network"
)

// Description is a container's state. The zero value means that the state is unknown.
type Description struct {
	// Text is a clause such as "it exited with code 1". It is one line of printable characters.
	Text  string
	Cause Cause
}

// running begins the text of a running container. Do not change it: hosts send the text to each other.
const running = "it is running"

// IsRunning reports whether the container runs, healthy or not.
func (d Description) IsRunning() bool { return strings.HasPrefix(d.Text, running) }

// Describe returns a container's state, with the reason if it is not running or not healthy.
// booted is when the container's host last booted, or zero if that is unknown.
func Describe(c Inspection, booted time.Time) Description {
	switch c.State.Status {
	case "running":
		return describeRunning(c)
	case "paused", "stopping": // only podman has the latter
		return Description{Text: "it is " + c.State.Status}
	}

	if c.State.Error != "" {
		return Description{Text: "it could not be started: " + quote(c.State.Error), Cause: StartFailed}
	}
	if c.State.Status == "created" {
		return Description{Text: "it was created, but never started"}
	}

	out := Description{Text: describeExit(c.State) + describeRestarts(c.RestartCount)}
	if !c.State.StartedAt.IsZero() && c.State.StartedAt.Before(booted) {
		out.Text += ", and has not run since its host rebooted"
		out.Cause = Rebooted
	}

	if policy := c.HostConfig.RestartPolicy.Name; policy == "" || policy == "no" {
		out.Text += "; it has no restart policy"
	} else {
		out.Text += "; its restart policy is " + quote(policy)
	}
	return out
}

// DescribeNetworkMode returns the state of a running container, given its HostConfig.NetworkMode.
func DescribeNetworkMode(mode string) Description {
	if owner, shares := strings.CutPrefix(mode, "container:"); shares {
		return Description{Text: running + " in the network namespace of container " + quote(owner), Cause: SharedNetwork}
	}
	if mode == "host" {
		return Description{Text: running + " with the host's network (network_mode: host)", Cause: HostNetwork}
	}
	return Description{Text: running + " with Docker's network " + quote(mode)}
}

// DescribeOutput returns a clause with the last line of a container's log, to append to a Description's text. It
// returns "" if the log is empty.
func DescribeOutput(log string) string {
	log = strings.TrimSpace(log)
	if log == "" {
		return ""
	}

	return "; its last output was " + quote(log[strings.LastIndexByte(log, '\n')+1:])
}

func describeRunning(c Inspection) Description {
	out := Description{Text: running + describeRestarts(c.RestartCount)}
	health := c.State.Health
	switch health.Status {
	case "unhealthy":
		out.Text += ", but unhealthy"
		out.Cause = CheckFailed
	case "starting":
		out.Text += ", but not healthy yet"
	default:
		return out
	}

	if len(health.Log) > 0 {
		out.Text += describeCheck(health.Log[len(health.Log)-1])
	}
	return out
}

func describeCheck(result CheckResult) string {
	if result.ExitCode == 0 { // the result is from before a restart or a pause
		return ""
	}

	text := ": its last health check failed"
	if result.ExitCode > 0 { // Docker reports -1 if the check could not be started, or timed out
		text += fmt.Sprintf(" with exit code %d", result.ExitCode)
	}
	if strings.TrimSpace(result.Output) == "" {
		return text + ", and printed nothing"
	}
	return text + ": " + quote(result.Output)
}

func describeExit(state State) string {
	if state.OOMKilled && state.ExitCode == killedCode {
		return fmt.Sprintf("it ran out of memory and was killed (OOM, exit code %d)", killedCode)
	}

	text := fmt.Sprintf("it exited with code %d", state.ExitCode)
	if state.OOMKilled { // the runtime sets this for any process of the container, and keeps it until the next start
		text += " after one of its processes was killed for lack of memory (OOM)"
	}
	return text
}

func describeRestarts(count int) string {
	if count == 0 {
		return ""
	}
	return fmt.Sprintf(" (restarts so far: %d)", count)
}

// quote returns untrusted text in double quotes, on one line and without control characters. Of a long text it keeps
// the end, where both a chain of errors and a program's output name the cause.
func quote(text string) string {
	text = strings.ReplaceAll(plaintext.Sanitize(text), `"`, "'")
	text = strings.Join(strings.Fields(text), " ")
	text = regexp.MustCompile(`\b([0-9a-f]{12})[0-9a-f]{52}\b`).ReplaceAllString(text, "$1") // shorten IDs as Docker does

	if len(text) > maxQuoted {
		text = "..." + strings.ToValidUTF8(text[len(text)-maxQuoted:], "")
	}
	return `"` + text + `"`
}

// Query identifies a container of this host to its runtime.
type Query struct {
	// Key is the container's ID or name.
	Key string
	// Docker is true for a Docker container, and false for podman's.
	Docker bool
	// Network, if set, limits the query to the containers of the runtime's network with that name.
	Network string
	// ByName asks for a running Docker container whose name or Compose service is Key. The answer is that of [DescribeNetworkMode].
	ByName bool
}
