package command

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// exitCode is an error that sets the exit code and prints nothing, because a child process or the command's output has already
// explained it.
type exitCode int

// Error implements error.
func (exitCode) Error() string { return "the command failed" }

// advised is an error with advice for the user.
type advised struct {
	err    error
	advice string
}

// advise attaches advice to an error. It returns nil if err is nil.
func advise(err error, advice string) error {
	if err == nil {
		return nil
	}
	return &advised{err, advice}
}

// Error returns the wrapped error's message. It omits the advice for the user, which is printed separately.
func (a *advised) Error() string { return a.err.Error() }

// Unwrap returns the wrapped error.
func (a *advised) Unwrap() error { return a.err }

// end prints an error and returns the exit code.
func (a *app) end(ran *cobra.Command, err error) int {
	if err == nil {
		return 0
	}
	var code exitCode
	if errors.As(err, &code) {
		return int(code)
	}
	for line := range strings.Lines(err.Error()) {
		if strings.HasPrefix(line, "  ") { // a step of advice
			a.notef("%s\n", strings.TrimSuffix(line, "\n"))
		} else {
			a.notef("dnet: %s\n", strings.TrimSpace(line))
		}
	}
	if advice := adviceFor(ran, err); advice != "" {
		a.notef("  %s\n", advice)
	}
	return httpapi.ExitCode(cnm.KindOf(err))
}

// adviceFor returns the advice attached to an error, or else the default for its kind. It returns "" if the message
// already has advice after a semicolon, or on indented lines. cmd is the command that failed, and may be nil.
func adviceFor(cmd *cobra.Command, err error) string {
	var advice *advised
	if errors.As(err, &advice) {
		return advice.advice
	}
	var daemonErr *httpapi.Error
	if errors.As(err, &daemonErr) && daemonErr.Detail != "" {
		return daemonErr.Detail
	}
	messageHasAdvice := strings.Contains(err.Error(), "; ") || strings.Contains(err.Error(), "\n  ")
	if messageHasAdvice {
		return ""
	}

	switch kind := cnm.KindOf(err); {
	case kind == cnm.Invalid && daemonErr == nil && cmd != nil: // this program, not the daemon, refused the input
		return "for usage, run: " + cmd.CommandPath() + " --help"
	case kind == cnm.NotFound:
		return "to list resources, run: dnet network ls, dnet endpoint ls, dnet sandbox ls"
	case kind == cnm.Exists:
		return "choose another one, or remove the existing one"
	case kind == cnm.Conflict:
		return "another program changed it concurrently: try again"
	case kind == cnm.Timeout:
		return "the daemon's log may show what it is waiting for"
	case kind == cnm.Internal && strings.Contains(err.Error(), `plugin "`):
		return "the plugin has failed or sent an invalid reply; its own log may show why"
	case kind == cnm.Internal && daemonErr != nil:
		return "this should not happen; dnet doctor may find the cause, and dnet dump writes a support bundle for a bug report"
	}
	return ""
}
