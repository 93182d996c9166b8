package compose

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
)

// missingSecretWarning matches the line with which Compose warns that a secret's file is not on the local machine.
var missingSecretWarning = regexp.MustCompile(`(?m)^.*level=warning msg="secret file [^"]* does not exist"\n`)

// withoutSecretWarnings drops each missingSecretWarning. Compose writes a line at once, so nothing is held back.
type withoutSecretWarnings struct{ io.Writer }

// Write implements io.Writer.
func (w withoutSecretWarnings) Write(text []byte) (int, error) {
	_, err := w.Writer.Write(missingSecretWarning.ReplaceAll(text, nil))

	return len(text), err
}

// FilterWarnings returns the standard error for a run of Compose that creates containers. Compose looks for the hosts'
// secret files on this machine. The plan has checked that the hosts have them.
func (r *Runner) FilterWarnings(stderr io.Writer) io.Writer {
	for _, secret := range r.files.Secrets {
		if _, err := os.Stat(secret.File); err != nil && secret.File != "" {
			return withoutSecretWarnings{stderr}
		}
	}

	return stderr
}

// ListComplaints returns the warnings and errors that Compose would print while it loads some services for "up", as for
// a variable that is not set, or for a missing env_file.
func (r *Runner) ListComplaints(ctx context.Context, services []string) []string {
	var printed strings.Builder
	args := r.BuildArguments(NoOverride, "config", []string{"--format=json"}, services)
	_ = r.programs.Docker(ctx, nil, fleet.DockerCall{Args: args, Stdout: new(strings.Builder), Stderr: &printed}) // it prints its error

	// Compose warns for each use of a variable, and starts each line with the time.
	var lines, messages []string
	for line := range strings.Lines(printed.String()) {
		message := line[strings.Index(line, " msg=")+1:]
		if !slices.Contains(messages, message) {
			messages = append(messages, message)
			lines = append(lines, strings.TrimRight(line, "\n"))
		}
	}

	defaultFile := filepath.Join(r.files.WorkingDir, ".env")
	_, err := os.Stat(defaultFile)
	lacksFile := len(r.files.EnvFiles) == 0 && errors.Is(err, fs.ErrNotExist)
	if lacksFile && strings.Contains(printed.String(), "variable is not set") {
		lines = append(lines, "note: "+defaultFile+" is missing, so up would deploy these variables with empty values")
	}

	return lines
}
