package deploy

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
)

// printStatus prints the notes of ps: what "up" would warn of, and how the hosts differ from the files.
func (j *job) printStatus(ctx context.Context, found placement.Survey, services []string) {
	// A fact that cannot be read only costs its note.
	var reads sync.WaitGroup
	var complaints []string
	reads.Go(func() { j.readStates(ctx, services) })
	if j.project.placement.HasFiles() {
		reads.Go(func() { j.compose.readHashes(ctx, j.fleet.hosts, services) })
		reads.Go(func() { complaints = j.compose.listComplaints(ctx, services) })
		reads.Go(func() {
			local := host{link: link{agent: j.fleet.local}}
			_ = local.readSystemFacts(ctx, j.project.placement.Paths())
			found.LocalPaths = local.Paths
		})
	} else if j.fleet.self.ControllerID != "" { // only a survey of images has listed the cluster's hosts
		reads.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, optionalTimeout)
			defer cancel()
			found.Cluster.Hosts, _ = j.fleet.daemon.Hosts(ctx)
		})
	}
	reads.Wait()

	for _, line := range complaints {
		j.notef("%s\n", line)
	}
	for _, note := range j.project.placement.Status(found, j.options.requestFor(services)) {
		j.notef("note: %s\n", note)
	}
}

// listComplaints returns the warnings and errors that Compose would print while it loads some services for "up", as for
// a variable that is not set, or for a missing env_file.
func (r *composeRunner) listComplaints(ctx context.Context, services []string) []string {
	var printed strings.Builder
	args := r.buildArguments(noOverride, "config", []string{"--format=json"}, services)
	_ = r.programs.docker(ctx, nil, dockerCall{args: args, stdout: new(strings.Builder), stderr: &printed}) // it prints its error

	// Compose warns for each use of a variable, and starts each line with the time.
	var lines, messages []string
	for line := range strings.Lines(printed.String()) {
		message := line[strings.Index(line, " msg=")+1:]
		if !slices.Contains(messages, message) {
			messages = append(messages, message)
			lines = append(lines, strings.TrimRight(line, "\n"))
		}
	}

	defaultFile := filepath.Join(r.project.WorkingDir, ".env")
	_, err := os.Stat(defaultFile)
	lacksFile := len(r.project.EnvFiles) == 0 && errors.Is(err, fs.ErrNotExist)
	if lacksFile && strings.Contains(printed.String(), "variable is not set") {
		lines = append(lines, "note: "+defaultFile+" is missing, so up would deploy these variables with empty values")
	}

	return lines
}
