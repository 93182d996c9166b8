package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/images"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/placement"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// history is the project's record during one command.
type history struct {
	*console
	project *project
	fleet   *fleet
	// record is nil if a later release has written it, and err then says so.
	record *versions.Record
	err    error

	// keepers are the hosts that store parts of the record.
	keepers []*host
	// hasFirstRecord is true if one of them still has a versions.FirstRecordBlob.
	hasFirstRecord bool
	// foreign lists the services with containers that something else has created, such as plain Compose.
	foreign []string
}

// storedRecords has what a host stores of a project. Each field may be nil.
type storedRecords struct{ part, first *versions.Record }

// readHistory merges the parts of the project's record, and compares it with the surveyed containers. members are the
// hosts of the cluster.
func (f *fleet) readHistory(ctx context.Context, p *project, members []httpapi.Host) *history {
	ctx, cancel := withRequestTimeout(ctx)
	defer cancel()

	hist := &history{console: f.console, project: p, fleet: f}
	candidates := f.listAdministrators(members)

	stored := make([]storedRecords, len(candidates))
	errs := forEachHost(candidates, func(i int, h *host) error {
		return runParallel(
			func() (err error) {
				stored[i].part, err = hist.readRecord(ctx, h, versions.PartBlob)
				return err
			},
			func() (err error) {
				stored[i].first, err = hist.readRecord(ctx, h, versions.FirstRecordBlob)
				return err
			},
		)
	})

	var parts, firstRecords []*versions.Record
	for i, h := range candidates {
		switch {
		case errors.Is(errs[i], versions.ErrNewerFormat): // unlike a damaged record, this one is not replaced
			hist.err = cnm.Wrap(h.Name+": the project's record", errs[i])
			return hist
		case errors.Is(errs[i], agent.ErrOldAgent):
		case errs[i] != nil:
			f.warnOnce("%s: cannot read its part of the project's record: %v", h.Name, errs[i])
		default:
			hist.keepers = append(hist.keepers, h)
			parts = append(parts, stored[i].part)
			firstRecords = append(firstRecords, stored[i].first)
		}
	}

	isNil := func(record *versions.Record) bool { return record == nil }
	hist.record = versions.Merge(slices.DeleteFunc(parts, isNil))
	hist.compareWithHosts(slices.DeleteFunc(firstRecords, isNil))

	return hist
}

// listAdministrators returns the hosts that may keep a part of the record: the administrators in compose.hosts, and then
// the local host if it is one too. A worker must not decide what other hosts run, and is never asked.
func (f *fleet) listAdministrators(members []httpapi.Host) []*host {
	candidates := slices.Clone(f.hosts)
	if !f.isOutside {
		facts := placement.Facts{Name: "this host", ID: f.self.ControllerID, Unlisted: true}
		candidates = append(candidates, &host{Facts: facts, link: link{agent: f.local}})
	}

	var administrators []*host
	for _, h := range candidates {
		isAdministrator := slices.ContainsFunc(members, func(m httpapi.Host) bool { return m.ID == h.ID && !m.Worker })
		isDuplicate := slices.ContainsFunc(administrators, func(other *host) bool { return other.ID == h.ID })
		if isAdministrator && !isDuplicate && h.link.agent != nil {
			administrators = append(administrators, h)
		}
	}

	return administrators
}

// readRecord returns the record in one of a host's blobs, or nil if there is none. It leaves a damaged one out, with a
// warning, so that the next save replaces it.
func (hist *history) readRecord(ctx context.Context, h *host, blob string) (*versions.Record, error) {
	data, err := h.link.agent.ReadBlob(ctx, hist.project.Name, blob)
	if err != nil || len(data) == 0 {
		return nil, err
	}

	record, err := versions.Parse(data)
	if err != nil && !errors.Is(err, versions.ErrNewerFormat) {
		hist.warnOnce("%s: its part of the project's record is damaged, and is left out: %v", h.Name, err)
		return nil, nil
	}

	return record, err
}

// compareWithHosts settles the rollout of a killed command, and sets hist.foreign. If a record of release 0.8.0 explains
// the containers better than the parts, that release has deployed last, and its versions count.
func (hist *history) compareWithHosts(firstRecords []*versions.Record) {
	found := hist.fingerprintHosts(hist.fleet.hosts)

	hist.record.Settle(versions.Outcome{Containers: found})
	hist.foreign = hist.record.FindForeign(found)
	hist.hasFirstRecord = len(firstRecords) > 0

	for _, first := range firstRecords {
		foreign := first.FindForeign(found)
		if len(hist.record.Services) == 0 || len(foreign) < len(hist.foreign) {
			hist.record.AdoptVersions(first)
			hist.foreign = foreign
		}
	}
}

// fingerprintHosts returns the project's containers on some hosts, by the ID of the host.
func (hist *history) fingerprintHosts(hosts []*host) map[string]versions.Containers {
	found := map[string]versions.Containers{}
	for _, h := range hosts {
		if h.ID != "" { // its daemon is down
			found[h.ID] = hist.project.fingerprintContainers(h)
		}
	}

	return found
}

// fingerprintContainers returns, by service, the distinct fingerprints of the containers on a host: the hash of a
// container's settings and its image ID, both shortened.
func (p *project) fingerprintContainers(h *host) versions.Containers {
	containers := versions.Containers{}
	for _, c := range p.containersOn(h, h.Services(p.Name)...) {
		if !c.IsPlaceholder() {
			service := c.Service(p.Name)
			containers[service] = sortUnique(append(containers[service], fmt.Sprintf("%.16s %s", c.Hash(), images.ShortID(c.ImageID))))
		}
	}

	return containers
}

// isWritable reports whether the command can store the record. hist may be nil.
func (hist *history) isWritable() bool {
	return hist != nil && hist.record != nil && len(hist.keepers) > 0
}

// explainUnwritable returns why the command cannot store the record.
func (hist *history) explainUnwritable() error {
	return cmp.Or(hist.err, cnm.E("", cnm.Unavailable, errors.New("no administrator host that answers can keep the project's record")))
}

// save gives each keeper its part of the record. A host gets the definitions of its own services, whose variables its
// Docker has anyway. The first keeper also gets those of the services that run on no keeper.
func (hist *history) save(ctx context.Context) error {
	if !hist.isWritable() {
		return nil
	}

	ctx, cancel := withRequestTimeout(ctx)
	defer cancel()

	var ids []string
	for _, h := range hist.keepers {
		ids = append(ids, h.ID)
	}
	hist.record.Advance(ids)

	errs := forEachHost(hist.keepers, func(i int, h *host) error {
		part, err := hist.record.Part(func(service string) bool {
			runsService := func(keeper *host) bool { return hist.isHostOf(keeper, service) }
			return runsService(h) || (i == 0 && !slices.ContainsFunc(hist.keepers, runsService))
		})
		if err == nil {
			err = h.link.agent.WriteBlob(ctx, hist.project.Name, versions.PartBlob, part)
		}
		return cnm.Wrap(h.Name+": store the project's record", err)
	})
	if err := errors.Join(errs...); err != nil {
		return err
	}

	return hist.deleteFirstRecords(ctx)
}

// isHostOf reports whether a host has a service in compose.hosts, or still has one of its containers.
func (hist *history) isHostOf(h *host, service string) bool {
	return hist.project.placement.IsPlacedOn(h.listedName(), service) || len(hist.project.containersOn(h, service)) > 0
}

// deleteFirstRecords deletes what release 0.8.0 has stored, which has the variables of all services.
func (hist *history) deleteFirstRecords(ctx context.Context) error {
	if !hist.hasFirstRecord {
		return nil
	}

	deleteBlob := func(name string, hosts []*host) []error {
		return forEachHost(hosts, func(_ int, h *host) error {
			return h.callIfAgentKeepsState(func() error { return h.link.agent.WriteBlob(ctx, hist.project.Name, name, nil) })
		})
	}

	err := cmp.Or(slices.Concat(deleteBlob(versions.FirstDeployerBlob, hist.fleet.hosts), deleteBlob(versions.FirstRecordBlob, hist.keepers))...)
	hist.hasFirstRecord = err != nil

	return err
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

// warnOfFailure prints an error in keeping the record, if any, as a warning. Such an error may prevent a rollback, but
// does not harm the deployment.
func (hist *history) warnOfFailure(err error) {
	if err != nil {
		hist.warnOnce("a rollback may not be possible: %v", err)
	}
}

// noteDataBeforeDown records where the data is, while the containers still show that. It leaves no record of a project
// that dnet compose has not deployed.
func (hist *history) noteDataBeforeDown(ctx context.Context, found placement.Survey) {
	if !hist.isWritable() || (hist.record.Outline == nil && len(hist.record.Services) == 0) {
		return
	}

	hist.record.Data = hist.project.placement.ObserveData(found)
	if hist.record.Outline == nil {
		hist.updateOutline()
	}
	hist.warnOfFailure(hist.save(ctx))
}

// forgetDeletedVolumes drops the volumes that "down --volumes" has removed from the record.
func (hist *history) forgetDeletedVolumes(ctx context.Context, found placement.Survey) error {
	if !hist.isWritable() || len(hist.record.Data) == 0 {
		return nil
	}

	errs := forEachHost(hist.fleet.hosts, func(_ int, h *host) error { return cnm.Wrap(h.Name, h.readVolumes(ctx)) })
	if err := errors.Join(errs...); err != nil {
		return err
	}
	hist.record.Data = placement.ForgetDeletedVolumes(found)

	return hist.save(ctx)
}

// forgetVersions drops the services' versions from the record, and removes all image tags that the hosts keep for
// rollbacks. The record keeps the outline and the places of the data, and the hosts their copies of mounted files.
func (e *executor) forgetVersions(ctx context.Context, action placement.ForgetVersions) error {
	errs := forEachHost(e.fleet.hosts, func(_ int, h *host) error {
		repository := versions.KeptRepository(e.project.Name)
		return cnm.Wrap(h.Name, h.imageStore().RemoveTags(ctx, repository, nil, action.WithImages)) // nil keeps no tag
	})

	if hist := e.history; hist.isWritable() && len(hist.record.Services) > 0 {
		hist.record.Forget(hist.record.ListServices())
		errs = append(errs, hist.save(ctx))
	}

	return errors.Join(errs...)
}
