package agent

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/datamove"
)

// jobStartTime is how long a guard waits for a job to appear, in case the command was killed just after it asked Docker to start one.
const jobStartTime = 3 * time.Second

// errJobRuns means that a container must not start yet.
var errJobRuns = errors.New("a job still runs on its data")

// JobGuard says when a container that was stopped before a job may start again.
type JobGuard struct {
	// Jobs lists the services that must have exited.
	Jobs []string
	// Paths holds the data that the container shares with them, which must be unchanged.
	Paths []string
	// CannotCheck is true if some of that data is not on the host's disk.
	CannotCheck bool
}

// Check returns an error unless the jobs of a project have exited, and the data is as it was when the container stopped.
func (g JobGuard) Check(ctx context.Context, docker http.RoundTripper, writes Writes, project string, stopped time.Time) error {
	for _, job := range g.Jobs {
		containers, err := inspectLabelled(ctx, docker, project, map[string]string{"com.docker.compose.service": job})
		if err != nil {
			return err
		}
		if slices.ContainsFunc(containers, replica.isRunning) {
			return errJobRuns
		}
	}

	if g.CannotCheck {
		return errors.New("a job may have changed its data, which is not on the host's disk")
	}

	written, err := writes.FindWritten(ctx, datamove.WriteQuery{Paths: g.Paths, Since: stopped})
	switch {
	case err != nil:
		return fmt.Errorf("a job may have changed its data, which cannot be checked: %w", err)
	case written != "":
		return fmt.Errorf("a job may have converted its data, because %q has changed", written)
	default:
		return nil
	}
}
