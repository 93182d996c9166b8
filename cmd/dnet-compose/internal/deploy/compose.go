package deploy

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// composeArguments returns a command line of Docker's client. It names all files, so that Compose does not find the override that
// leaveOverride writes.
func (j *job) composeArguments(override, verb string, flags, operands []string) []string {
	global := map[string][]string{
		"project-name": {j.project.Name}, "project-directory": {j.project.WorkingDir}, "file": j.project.Files,
		"env-file": j.project.EnvFiles, "profile": j.Project.Profiles,
	}
	if override != "" {
		global["file"] = slices.Concat(j.project.Files, []string{override})
	}
	if j.DryRun && verb != "config" {
		global["dry-run"] = []string{"true"}
	}
	return slices.Concat([]string{"compose"}, passOn(global), passOn(j.Global), []string{verb}, flags, []string{"--"}, operands)
}

// composeCall returns a call of Docker Compose for a host. The call has no standard input, so nobody can answer "yes" if
// Compose offers to delete a volume.
func (j *job) composeCall(h *host, verb string, flags, operands []string) (dockerCall, error) {
	if h.override == "" {
		path := filepath.Join(j.scratch, fmt.Sprint(h.index, ".yaml"))
		text, err := j.plan.Override(j.lineOf(h))
		if err == nil {
			err = os.WriteFile(path, text, 0o600)
		}
		if err != nil {
			return dockerCall{}, err
		}
		h.override = path
	}
	return dockerCall{args: j.composeArguments(h.override, verb, flags, operands), stdout: j.Stdout, stderr: j.Stderr, builds: verb == "build"}, nil
}

// lineOf returns the host's name in compose.hosts, or "" if h is nil or is not listed there.
func (j *job) lineOf(h *host) string {
	if h == nil || h.Unlisted {
		return ""
	}
	return h.Name
}

// compose runs Docker Compose for a host, under a heading.
func (j *job) compose(ctx context.Context, h *host, verb string, flags, services []string) error {
	j.Notef("%s: %s\n", h.Name, strings.Join(append([]string{verb}, services...), " "))
	call, err := j.composeCall(h, verb, flags, services)
	if err != nil {
		return err
	}
	if j.Verb == "run" { // the streams belong to the user's command
		call.stdout = j.Stderr
	}
	if err := j.programs.docker(ctx, h, call); err != nil {
		return fmt.Errorf("%s: docker compose %s: %w", h.Name, verb, err)
	}
	return nil
}
