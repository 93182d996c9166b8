package deploy

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/internal/cnm"
)

const (
	// versionsBlob is the project's versions.Record, on the deploying host.
	versionsBlob = "versions"
	// deployerBlob has the ID of the record whose owner has last deployed to a host.
	deployerBlob = "deployer"
)

// history is the project's record of versions during one command.
type history struct {
	*console
	project *project
	fleet   *fleet
	record  *versions.Record

	// isSuperseded is true if another host or login has deployed the project since the record was made.
	isSuperseded bool
	// foreign lists the services with containers that something else has created, such as plain Compose.
	foreign []string
	// deployers has each host's deployerBlob.
	deployers map[*host]string
	// inRollout is true from the start of a rollout until its containers are noted.
	inRollout bool
}

// readHistory reads the local record of the project's deployed versions, and checks the surveyed hosts for deployments
// that the record does not know of.
func (j *job) readHistory(ctx context.Context) (*history, error) {
	ctx, cancel := withRequestTimeout(ctx)
	defer cancel()

	data, err := j.fleet.local.ReadBlob(ctx, j.project.Name, versionsBlob)
	if err != nil {
		return nil, cnm.Wrap("the record of versions", err)
	}

	record, err := versions.Parse(data)
	if errors.Is(err, versions.ErrNewerFormat) { // unlike a damaged record, that of a newer dnet is not replaced
		return nil, cnm.Wrap("the record of versions", err)
	}
	if err != nil {
		j.warnOnce("the record of versions is damaged, so it starts afresh: %v", err)
		record = versions.NewRecord()
	}

	hist := &history{console: j.console, project: j.project, fleet: j.fleet, record: record}

	return hist, hist.compareWithHosts(ctx)
}

// compareWithHosts detects deployments that the record does not know of. It reads into hist.deployers who has last
// deployed to each host, sets hist.isSuperseded if that was someone else, and lists the services with unrecorded
// containers in hist.foreign.
func (hist *history) compareWithHosts(ctx context.Context) error {
	deployerIDs := make([]string, len(hist.fleet.hosts))
	errs := forEachHost(hist.fleet.hosts, func(i int, h *host) error {
		return h.callIfAgentKeepsState(func() error {
			id, err := h.link.agent.ReadBlob(ctx, hist.project.Name, deployerBlob)
			deployerIDs[i] = string(id)
			return err
		})
	})

	hist.deployers = map[*host]string{}
	for i, h := range hist.fleet.hosts {
		hist.deployers[h] = deployerIDs[i]

		// Another deployer on a host that is new to the record has replaced none of the recorded versions.
		_, isInRecord := hist.record.Hosts[h.ID]
		hasOtherDeployer := deployerIDs[i] != "" && deployerIDs[i] != hist.record.ID
		if isInRecord && hasOtherDeployer {
			hist.isSuperseded = true
		}

		for _, service := range hist.record.FindForeign(h.ID, hist.project.fingerprintContainers(h)) {
			// "run" starts the dependencies of inactive profiles, and records nothing.
			mayBeFromRun := hist.record.Services[service] == nil && hist.project.hasService(service)
			if !mayBeFromRun {
				hist.foreign = append(hist.foreign, service)
			}
		}
	}

	return cmp.Or(errs...)
}

// callIfAgentKeepsState runs call, which uses the state that the host's agent stores. It succeeds without effect if the
// host has no agent, or if call finds the agent too old to store state (release 0.7.0).
func (h *host) callIfAgentKeepsState(call func() error) error {
	if h.link.agent == nil {
		return nil
	}
	if err := call(); !errors.Is(err, agent.ErrOldAgent) {
		return cnm.Wrap(h.Name, err)
	}

	return nil
}

// fingerprintContainers returns, by service, a sorted list with a fingerprint of each container on a host: the hash of
// its settings and its image ID, both shortened.
func (p *project) fingerprintContainers(h *host) versions.Containers {
	containers := versions.Containers{}
	for _, c := range p.containersOn(h, h.Services(p.Name)...) {
		service := c.Service(p.Name)
		containers[service] = append(containers[service], fmt.Sprintf("%.16s %s", c.Hash(), images.ShortID(c.ImageID)))
		slices.Sort(containers[service])
	}

	return containers
}

// dropForeign forgets the versions that a deployment from elsewhere has made stale: the whole record if it is
// superseded, and otherwise the services with foreign containers.
func (hist *history) dropForeign() {
	if hist.isSuperseded {
		hist.record = versions.NewRecord()
	}
	for _, service := range hist.foreign {
		delete(hist.record.Services, service)
	}

	hist.isSuperseded = false
	hist.foreign = nil
}

// beginRollout writes the record's ID to each host, to mark who has last deployed there, and saves the record. It runs
// before any container changes, because the command may be killed before endRollout.
func (hist *history) beginRollout(ctx context.Context) error {
	errs := forEachHost(hist.fleet.hosts, func(_ int, h *host) error {
		if hist.deployers[h] == hist.record.ID {
			return nil
		}
		return h.callIfAgentKeepsState(func() error {
			return h.link.agent.WriteBlob(ctx, hist.project.Name, deployerBlob, []byte(hist.record.ID))
		})
	})

	for i, h := range hist.fleet.hosts {
		if errs[i] != nil {
			hist.warnOnce("a rollback may not notice a deployment from elsewhere: %v", errs[i])
			continue
		}
		hist.record.Hosts[h.ID] = nil // its containers are unknown until endRollout
	}
	hist.inRollout = true

	return hist.save(ctx)
}

// endRollout saves in the record which containers each host now has. After a failed rollout the cached lists may be
// stale, so it reads them again. It does nothing if no rollout has begun, or if ctx has ended.
func (hist *history) endRollout(ctx context.Context, hasFailed bool) {
	if !hist.inRollout || ctx.Err() != nil {
		return
	}
	hist.inRollout = false

	errs := forEachHost(hist.fleet.hosts, func(_ int, h *host) error {
		if !hasFailed {
			return nil
		}
		return h.refreshContainers(ctx)
	})
	for i, h := range hist.fleet.hosts {
		// A host is missing from the record if beginRollout could not write the record's ID to it.
		if _, isInRecord := hist.record.Hosts[h.ID]; isInRecord && errs[i] == nil {
			hist.record.Hosts[h.ID] = hist.project.fingerprintContainers(h)
		}
	}

	hist.warnOfFailure(hist.save(ctx))
}

func (hist *history) save(ctx context.Context) error {
	data, err := json.Marshal(hist.record)
	if err != nil {
		return err
	}

	return hist.fleet.local.WriteBlob(ctx, hist.project.Name, versionsBlob, data)
}

// warnOfFailure prints an error in recording versions, if any, as a warning. Such an error may prevent a rollback, but
// does not harm the deployment.
func (hist *history) warnOfFailure(err error) {
	if err != nil {
		hist.warnOnce("a rollback may not be possible: %v", err)
	}
}

// deleteHistory deletes the record of versions, and all image tags that the hosts keep for rollbacks. The copies of
// mounted files that they keep for rollbacks stay.
func (e *executor) deleteHistory(ctx context.Context, action placement.ForgetVersions) error {
	errs := forEachHost(e.fleet.hosts, func(_ int, h *host) error {
		repository := versions.KeptRepository(e.project.Name)
		return cnm.Wrap(h.Name, h.imageStore().RemoveTags(ctx, repository, nil, action.WithImages)) // nil keeps no tag
	})

	clearErr := e.fleet.local.WriteBlob(ctx, e.project.Name, versionsBlob, nil)

	return errors.Join(append(errs, clearErr)...)
}
