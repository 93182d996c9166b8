package recorder

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/dataplan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/record"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// Down keeps the record and the notices during the verb down.
type Down struct {
	store   *record.Store
	fleet   *fleet.Fleet
	project *project.Project
	found   survey.Survey

	// copies says where the data was while the containers still showed that.
	copies versions.Copies
	// isDeployed is true if dnet compose has deployed the project, under any login.
	isDeployed bool
}

// BeginDown records where the data is and which subnets the networks have, before the containers go. It leaves no record of a project that dnet compose has
// not deployed.
func BeginDown(ctx context.Context, store *record.Store, f *fleet.Fleet, p *project.Project, found survey.Survey) *Down {
	isRecorded := store.IsWritable() && (store.Record.Outline != nil || len(store.Record.Services) > 0)
	hasNotice := slices.ContainsFunc(found.Hosts, func(h *survey.Facts) bool { return len(h.ListNotices(p.Name)) > 0 })

	d := &Down{store: store, fleet: f, project: p, found: found, copies: dataplan.Observe(p, found), isDeployed: isRecorded || hasNotice}
	if !isRecorded {
		return d
	}

	if !store.Record.HasNotices { // the plugin is about to stop relying on the record
		d.publishNotices(ctx)
	}

	store.Record.HasNotices = true
	store.Record.Data = d.copies
	store.Record.Subnets = listSubnets(p, found, store.Record)
	if store.Record.Outline == nil {
		store.UpdateOutline()
	}
	store.WarnOfFailure(store.Save(ctx))

	return d
}

// listSubnets returns the subnets of the project's networks. A network that does not exist keeps its recorded ones.
func listSubnets(p *project.Project, found survey.Survey, earlier *versions.Record) map[string][]netip.Prefix {
	subnets := map[string][]netip.Prefix{}
	maps.Copy(subnets, earlier.Subnets)

	for _, n := range found.Cluster.Networks {
		if slices.Contains(p.OwnNetworks(), n.Name) {
			subnets[n.Name] = lists.Map(n.Subnets, func(subnet httpapi.Subnet) netip.Prefix { return subnet.Pool })
		}
	}

	return subnets
}

// End follows a successful down. It drops the volumes that --volumes has removed from the record, or has left to other
// projects, and updates the notices.
func (d *Down) End(ctx context.Context, actions []plan.Action, hasRemovedVolumes bool) error {
	if hasRemovedVolumes {
		errs := fleet.ForEachHost(d.fleet.Hosts, func(_ int, h *fleet.Host) error { return cnm.Wrap(h.Name, h.ReadVolumes(ctx)) })
		if err := errors.Join(errs...); err != nil {
			return err
		}
	}

	if d.isDeployed {
		d.publishNotices(ctx)
	}
	if !hasRemovedVolumes || !d.store.IsWritable() || (len(d.store.Record.Data) == 0 && d.store.Record.Outline == nil) {
		return nil
	}

	now := observe(d.found, d.fleet, d.store)
	d.store.Record.Data = dataplan.ForgetDeletedVolumes(now)

	for _, action := range actions {
		switch a := action.(type) {
		case plan.TakeDown:
			d.store.Record.Data = slices.DeleteFunc(d.store.Record.Data, func(entry versions.Copy) bool {
				return entry.HostID == now.FindHost(a.Host).ID && slices.Contains(a.KeptVolumes, entry.Volume)
			})
		case plan.DeleteProject:
			d.store.Record.IsRemoved = true
		}
	}

	return d.store.Save(ctx)
}

func (d *Down) publishNotices(ctx context.Context) {
	now := observe(d.found, d.fleet, d.store)
	hasContainers := slices.ContainsFunc(now.Hosts, func(h *survey.Facts) bool { return len(h.Services(d.project.Name)) > 0 })

	publishNotices(ctx, d.fleet, d.project, hasContainers, dataplan.ListExistingCopies(d.project, now, d.copies))
}
