package versions

import (
	"encoding/json"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// This file converts the records that earlier versions of dnet have stored. The rest of the package knows one format.

// firstFormat is that of dnet 0.8.0, which kept the whole record on the deploying host.
const firstFormat = 1

// FirstRecordBlob is the name of a record of the first format, and FirstDeployerBlob that of its ID on each host. Both are deleted
// once the hosts store their parts.
const (
	FirstRecordBlob   = "versions"
	FirstDeployerBlob = "deployer"
)

// migrate decodes a stored record, and converts it to the present format.
func migrate(storedFormat int, data []byte) (*Record, error) {
	if storedFormat == firstFormat {
		return parseFirstFormat(data)
	}

	var stored struct {
		Record
		Outline *struct {
			Outline
			// AddedLines holds the options of compose.hosts that 0.10.0 stored apart from the other lines.
			AddedLines string `json:"added_lines"`
		} `json:"outline"`
	}
	if err := json.Unmarshal(data, &stored); err != nil {
		return nil, err
	}

	record := &stored.Record
	if stored.Outline != nil {
		record.Outline = &stored.Outline.Outline
		record.Outline.Hosts += stored.Outline.AddedLines
	}
	for i := range record.Data {
		record.Data[i].decodeReversion()
	}

	return record, nil
}

// revertedInfix is how 0.10.0 and 0.11.0 mark a reverted copy: they put this and the stamp after the ID of the host.
const revertedInfix = " before stamp "

// decodeReversion sets the fields of a reverted copy from its stored host ID.
func (c *Copy) decodeReversion() {
	if hostID, stamp, isReverted := strings.Cut(c.HostID, revertedInfix); isReverted {
		c.HostID = noHost
		c.Reverted.HostID = hostID
		c.Reverted.Stamp, _ = strconv.ParseInt(stamp, 10, 64) // the stamp only tells two reversions apart
	}
}

// AdoptVersions replaces the versions by those of a record of the first format.
func (r *Record) AdoptVersions(first *Record) {
	r.ID = first.ID
	r.Services = first.Services
	r.Details = first.Details
	r.LastDeployment = first.LastDeployment
	r.Hosts = first.Hosts
}

type firstRecord struct {
	ID string
	// Deployment numbers the last deployment that has changed something.
	Deployment int
	Services   map[string]*firstVersions
	Hosts      map[string]Containers
}

type firstVersions struct {
	// Good lists the last two versions that were found healthy, the older first.
	Good []*Version
	// Attempt is a version that some hosts may run in the place of the last good one, or nil.
	Attempt    *Version
	RolledBack bool `json:"rolled_back"`
	// Deployment is the number of the last deployment that has changed the service.
	Deployment int
}

// parseFirstFormat converts a record of the first format. A rollback returns to the same version as before the conversion.
func parseFirstFormat(data []byte) (*Record, error) {
	var first firstRecord
	if err := json.Unmarshal(data, &first); err != nil {
		return nil, err
	}
	if !first.isComplete() {
		return nil, errIncomplete
	}

	record := NewRecord()
	record.ID = first.ID
	record.Hosts = first.Hosts

	var change Deployment
	for _, service := range slices.Sorted(maps.Keys(first.Services)) {
		recorded := first.Services[service].convert(record)
		if recorded.Current == nil {
			continue
		}
		record.Services[service] = recorded
		record.Details[service] = Details{Labels: decodeKey[map[string]string](recorded.Current.Definition, "labels")}

		if first.Services[service].Deployment == first.Deployment {
			change.Services = append(change.Services, service)
			change.Time = recorded.Current.Deployed
		}
	}
	if len(change.Services) > 0 {
		record.LastDeployment = &change
	}

	return record, nil
}

func (r firstRecord) isComplete() bool {
	isBroken := func(v *Version) bool { return v == nil || !v.IsComplete() || v.Replicas == nil }

	for _, recorded := range r.Services {
		if recorded == nil || slices.ContainsFunc(recorded.Good, isBroken) {
			return false
		}
	}

	return r.ID != "" && r.Services != nil && r.Hosts != nil
}

// convert returns the versions in the present format, for a record that has the same ID.
func (h firstVersions) convert(record *Record) *ServiceVersions {
	for _, good := range h.Good {
		good.HasWorked = true
	}

	oldestFirst := slices.Clone(h.Good)
	if h.Attempt != nil {
		oldestFirst = append(oldestFirst, h.Attempt)
	} else if h.RolledBack && len(h.Good) > 0 {
		oldestFirst = append(oldestFirst, h.Good[len(h.Good)-1].Restored())
	}

	var recorded ServiceVersions
	for _, version := range oldestFirst {
		version.Sum = record.sumDefinition(version)
		for id, fingerprints := range version.Replicas { // the first format has repeated them for each container
			version.Replicas[id] = slices.Compact(fingerprints)
		}

		recorded.Previous = recorded.Current
		recorded.Current = version
	}

	return &recorded
}
