package record

import (
	"encoding/json"
	"path/filepath"
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/fleet"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/versions"
)

// This file lets the deploying machine remember where a project's data is, because the record is lost with the last host that
// keeps it.

// memoryBlob is the name under which a machine stores its memories of the projects with one name.
const memoryBlob = "data"

// memory is what a machine remembers of one record. It has no secrets.
type memory struct {
	RecordID string `json:"record_id"`
	// HostsFiles has the paths of the hosts files with which this machine has deployed the project.
	HostsFiles []string        `json:"hosts_files"`
	Live       versions.Copies `json:"live"`
}

// memories are those of all projects with one name, which may run on different clusters.
type memories struct {
	fleet   *fleet.Fleet
	project *project.Project
	all     []memory
}

// readMemories returns no memories if they cannot be read, as on a machine that has never deployed the project.
func readMemories(f *fleet.Fleet, p *project.Project) memories {
	m := memories{fleet: f, project: p}
	if data, err := f.Memory.ReadBlob(p.Name, memoryBlob); err != nil || json.Unmarshal(data, &m.all) != nil {
		m.all = nil
	}

	return m
}

// hostsFile returns the path of the command's hosts file, or "" for a command without the project's files.
func (m memories) hostsFile() string {
	if !m.project.HasFiles() {
		return ""
	}

	return filepath.Join(m.fleet.WorkingDir, m.project.FileName())
}

// isOwn reports whether a memory is of the command's project. A new server may have a new name, and a new clone a new path.
func (m memories) isOwn(one memory) bool {
	isListed := func(entry versions.Copy) bool {
		return slices.ContainsFunc(m.project.Hosts, func(line project.Host) bool { return line.Name == entry.Host })
	}

	return slices.Contains(one.HostsFiles, m.hostsFile()) || slices.ContainsFunc(one.Live, isListed)
}

// Recall returns the live copies of a project's data that this machine remembers.
func Recall(f *fleet.Fleet, p *project.Project) versions.Copies {
	m := readMemories(f, p)

	return lists.FlatMap(lists.Filter(m.all, m.isOwn), func(one memory) []versions.Copy { return one.Live })
}

// addLostCopies adds the data that this machine remembers from an earlier record, if its hosts have taken that record with them.
// found has the containers of the hosts that have answered.
func (s *Store) addLostCopies(found map[string]versions.Containers) {
	isKnown := func(service string) bool {
		for _, containers := range found {
			if len(containers[service]) > 0 {
				return true
			}
		}

		return slices.ContainsFunc(s.Record.Data, func(entry versions.Copy) bool { return entry.Service == service })
	}

	var lost versions.Copies
	for _, one := range s.memories.all {
		if one.RecordID != s.Record.ID && s.memories.isOwn(one) {
			lost = append(lost, lists.Filter(one.Live, func(entry versions.Copy) bool { return found[entry.HostID] == nil && !isKnown(entry.Service) })...)
		}
	}

	for _, entry := range lost {
		s.Record.Data.AddIfNewer(entry)
	}
}

// remember replaces this machine's memory of the project with the record's live copies.
func (s *Store) remember() error {
	m := &s.memories
	latest := memory{RecordID: s.Record.ID}
	latest.Live = lists.Filter(s.Record.Data, func(entry versions.Copy) bool { return entry.State == versions.Live })

	var all []memory
	for _, one := range m.all {
		if one.RecordID == latest.RecordID || m.isOwn(one) {
			lists.AddOnce(&latest.HostsFiles, one.HostsFiles...)
		} else {
			all = append(all, one)
		}
	}
	if m.hostsFile() != "" {
		lists.AddOnce(&latest.HostsFiles, m.hostsFile())
	}
	if len(latest.Live) > 0 {
		all = append(all, latest)
	}

	if len(all)+len(m.all) == 0 {
		return nil
	}
	m.all = all

	data, err := json.Marshal(all)
	if err != nil {
		return err
	}

	return m.fleet.Memory.WriteBlob(m.project.Name, memoryBlob, data)
}
