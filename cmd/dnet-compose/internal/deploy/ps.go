package deploy

import (
	"context"
	"sync"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/planner"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveyor"
)

// printStatus prints the notes of ps: what "up" would warn of, and how the hosts differ from the files.
func (j *job) printStatus(ctx context.Context, found survey.Survey, services []string) {
	// With other files than the deployed ones, each comparison would advise a harmful "up".
	if difference := j.explainOtherSelection(found.Record); difference != "" {
		surveyor.ReadStates(ctx, j.fleet, j.project, services)
		for _, note := range append(planner.ListFaults(j.project, j.fleet.Observe(found), j.options.RequestFor(services)), difference) {
			j.Notef("note: %s\n", note)
		}
		return
	}

	// A fact that cannot be read only costs its note.
	var reads sync.WaitGroup
	var complaints []string
	reads.Go(func() { surveyor.ReadStates(ctx, j.fleet, j.project, services) })
	reads.Go(func() { found.Cluster.Networks = surveyor.ReadNames(ctx, j.fleet, j.project) })
	if j.project.HasFiles() {
		reads.Go(func() { j.compose.ReadHashes(ctx, j.fleet.Hosts, services) })
		reads.Go(func() { complaints = j.compose.ListComplaints(ctx, services) })
		reads.Go(func() { found.LocalPaths, _ = j.fleet.ReadCheckoutPaths(ctx, j.project.Paths()) })
	} else if j.fleet.DaemonID != "" { // only a survey of images has listed the cluster's hosts
		reads.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, fleet.OptionalTimeout)
			defer cancel()
			found.Cluster.Hosts, _ = j.fleet.Daemon.Hosts(ctx)
		})
	}
	reads.Wait()
	found = j.adoptSettings(j.fleet.Observe(found), j.chooseOverrides(found, services))

	for _, line := range complaints {
		j.Notef("%s\n", line)
	}
	for _, note := range planner.Status(j.project, found, j.options.RequestFor(services)) {
		j.Notef("note: %s\n", note)
	}
}

// ps implements the verb ps. Unless only IDs or names are wanted, the list is followed by notes on the services' state,
// even if a part of the list has failed.
func (j *job) ps(ctx context.Context) error {
	services, err := j.selectNamedServices()
	if err != nil {
		return err
	}

	var want surveyor.Scope
	showsDetails := !j.options.Quiet && !j.options.OnlyServices
	hasFiles := j.project.HasFiles()
	if showsDetails && hasFiles {
		want = surveyor.Scope{Images: services, Files: services, Record: true}
	}
	found, err := j.survey(ctx, want)
	if err != nil {
		return err
	}

	j.compose = j.compose.WithOverrides(j.chooseOverrides(found, want.Files))
	err = j.printContainers(ctx)
	if showsDetails && len(services) > 0 {
		j.printStatus(ctx, found, services)
	}

	return err
}
