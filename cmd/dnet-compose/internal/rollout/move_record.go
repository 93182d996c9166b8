package rollout

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/datamove"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/dataplan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
	"github.com/docker/libnetwork/internal/cnm"
)

// This file has the parts of a move that decide which copy of the data is the live one.

// checkIsReplaceable returns an error unless the move may set aside the other data that the new host has.
func (m *dataMove) checkIsReplaceable(planned dataCopy, atTarget datamove.Info) error {
	if !slices.Contains(m.action.Replaceable, planned.data.Source()) {
		candidates := dataplan.DescribeCandidates([]dataplan.Candidate{
			{Host: m.from.Name, Infos: []datamove.Info{planned.target.Original}, Command: m.action.KeepOld},
			{Host: m.to.Name, Infos: []datamove.Info{atTarget}, Command: m.action.KeepNew},
		})
		if m.action.KeepOld == "" {
			candidates += fmt.Sprintf("\nanother service or container uses the copy on %s, so it cannot be set aside", m.to.Name)
		}

		return cnm.E("", cnm.Exists, fmt.Errorf("%s already has %s, with other contents than %s, and a move overwrites nothing\n%s",
			m.to.Name, planned.data, m.from.Name, candidates))
	}

	if atTarget.Modified.IsZero() { // an agent that omits this cannot set data aside either
		return cnm.E("", cnm.Unsupported, fmt.Errorf("%s has an older copy of %s; to have it set aside, upgrade dnet there", m.to.Name, planned.data))
	}

	return nil
}

// removeLeftovers removes the containers that the services still have on their new host. Their volumes stay.
func (m *dataMove) removeLeftovers(ctx context.Context) error {
	if len(m.action.Leftovers) == 0 {
		return nil
	}

	return m.removeContainers(ctx, m.to, survey.ListIDs(m.action.Leftovers))
}

// setAside makes room for a copy, if the new host has other data in its place. That data gets a name with the time: a
// path beside the old one, or a volume that does not belong to the project, so that "down --volumes" leaves it alone.
func (m *dataMove) setAside(ctx context.Context, planned dataCopy) error {
	if !planned.replaces {
		return nil
	}

	suffix := "-superseded-" + time.Now().UTC().Format("20060102-150405")
	aside := plan.Data{Path: planned.data.Path + suffix}

	if planned.data.Volume != nil {
		aside = plan.Data{Volume: &survey.Volume{Name: filepath.Base(planned.data.Volume.Name) + suffix, Driver: "local"}}
		if err := fleet.Post(ctx, m.to, "/volumes/create", aside.Volume); err != nil {
			return err
		}
	}

	path, err := m.locateTarget(ctx, aside)
	if err != nil {
		return err
	}

	// The message comes first, so that even a killed command has said where the data is.
	m.Notef("%s: its earlier copy of %s is set aside as %s\n", m.to.Name, planned.data, aside)
	m.Notef("to bring it back, and set the moved copy aside instead, run: %s\n", m.commandToSwap(planned.target.Path, path))

	return m.to.Link.Agent.SetDataAside(ctx, datamove.Aside{Path: planned.target.Path, To: path})
}

// commandToSwap returns a command that exchanges two paths on the new host, while the moved services are stopped.
func (m *dataMove) commandToSwap(live, aside string) string {
	rename := func(from, to string) string {
		command := lists.CommandLine("mv", "-T", from, to)
		if m.to.Storage.Sudo {
			return "sudo " + command
		}
		return command
	}

	spare := aside + ".swap"
	swap := strings.Join([]string{rename(live, spare), rename(aside, live), rename(spare, aside)}, " && ")
	compose := func(verb string) string { return m.Options.Command(append([]string{verb}, m.action.Services...)...) }

	return strings.Join([]string{compose("stop"), survey.CommandOn(&m.to.Facts, swap), compose("start")}, " && ")
}

// recordBeginning notes the copies that the move is about to create, so that no service starts on what an interrupted
// move leaves of them.
func (m *dataMove) recordBeginning(ctx context.Context) error {
	if !m.Store.IsWritable() {
		return nil
	}

	for _, planned := range m.copies {
		for _, use := range m.action.UsesOf(planned.data) {
			if !planned.replaces { // data that is set aside keeps its state until then
				target := describeUse(use, m.to)
				target.State = versions.Unfinished
				m.Store.Record.Data.Set(target)
			}
		}
	}

	return m.Store.SaveDespiteFullDisk(ctx, m.from)
}

// recordCompletion makes the new host's copies the live ones. The services start there only once all keepers have that,
// except an old host whose disk is full.
func (m *dataMove) recordCompletion(ctx context.Context) error {
	if !m.Store.IsWritable() {
		return nil
	}

	for _, use := range m.action.Uses {
		m.Store.Record.Data.CompleteMove(describeUse(use, m.from), describeUse(use, m.to))
	}

	return m.Store.SaveDespiteFullDisk(ctx, m.from)
}

func describeUse(use plan.DataUse, h *fleet.Host) versions.Copy {
	return versions.Copy{Service: use.Service, Location: use.Location, IsReadOnly: use.IsReadOnly, HostID: h.ID, Host: h.Name}
}
