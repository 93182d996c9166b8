package versions

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
)

// Advance notes that some hosts are about to get their parts of the record.
//
// The clock's entries are times instead of counts. Suppose that a host misses this part, and later gets one from a command that cannot
// see this one. With times, the later part counts as diverged, and not as older.
func (r *Record) Advance(hostIDs []string) {
	now := time.Now().UnixMilli()
	for _, id := range hostIDs {
		r.Clock[id] = max(r.Clock[id]+1, now)
	}
}

// Part returns the stored form of the record for one host. It includes the definitions, and so the secrets, only of the services that
// keeps selects. In all else, the parts are equal.
func (r *Record) Part(keeps func(service string) bool) ([]byte, error) {
	part, err := Parse(encode(r)) // a deep copy
	if err != nil {
		return nil, err
	}

	services := part.ListServices()
	maps.DeleteFunc(part.Details, func(service string, _ Details) bool {
		return !slices.Contains(services, service) || !keeps(service)
	})

	for _, service := range services {
		if keeps(service) {
			continue
		}
		for _, version := range part.VersionsOf(service) {
			version.Private = Private{}
		}
	}

	return json.Marshal(part)
}

// Merge returns the record that some parts make up, or a new record if there are none. It may change the parts.
//
// The newest part wins, and its missing definitions are filled in from the others. If parts have diverged, the last deployment is
// unknown, and the result lists the data of all of them.
func Merge(parts []*Record) *Record {
	if len(parts) == 0 {
		return NewRecord()
	}

	parts = slices.Clone(parts)
	slices.SortStableFunc(parts, func(a, b *Record) int { return cmp.Compare(b.lastWritten(), a.lastWritten()) })

	latest := slices.DeleteFunc(slices.Clone(parts), func(part *Record) bool {
		return slices.ContainsFunc(parts, func(other *Record) bool { return other.includes(part) && !part.includes(other) })
	})

	merged := latest[0]
	diverged := slices.DeleteFunc(slices.Clone(latest), merged.includes)
	for _, other := range diverged {
		merged.addDiverged(other)
	}
	for _, other := range parts {
		merged.completeFrom(other)
	}

	return merged
}

// includes reports whether the record contains all changes of another.
func (r *Record) includes(other *Record) bool {
	for id, written := range other.Clock {
		if r.Clock[id] < written {
			return false
		}
	}

	return true
}

// lastWritten returns the latest time in the clock.
func (r *Record) lastWritten() int64 {
	return slices.Max(slices.AppendSeq([]int64{0}, maps.Values(r.Clock)))
}

// addDiverged adds what a part knows of the data, so that the record can replace that part.
func (r *Record) addDiverged(other *Record) {
	r.HasDiverged = true
	r.LastDeployment = nil

	for id, written := range other.Clock {
		r.Clock[id] = max(r.Clock[id], written)
	}
	for _, known := range other.Data {
		r.Data.AddIfNewer(known)
	}
	for source, state := range other.Mounts {
		if state == Written || r.Mounts[source] == "" {
			r.SetMountState(source, state)
		}
	}
	for key, stamp := range other.Stamps {
		r.SetStamp(key, max(r.Stamps[key], stamp))
	}
}

// completeFrom copies the record's missing definitions from another.
func (r *Record) completeFrom(other *Record) {
	for _, service := range r.ListServices() {
		if _, has := r.Details[service]; !has {
			if details, isKnown := other.Details[service]; isKnown {
				r.Details[service] = details
			}
		}

		r.completeVersions(service, other)
	}
}

// completeVersions copies the missing definitions of a service's versions from another record. Versions with the same checksum can
// differ in their scale, so each prefers its counterpart (current, previous or next) in the other record.
func (r *Record) completeVersions(service string, other *Record) {
	own := r.Of(service)
	known := other.Of(service)
	next := other.findNext(service)

	r.findNext(service).completeFrom(next, known.Current, known.Previous)
	own.Previous.completeFrom(known.Previous, known.Current, next)

	if r.Pending == nil { // other contains a next version only if it missed the end of a deployment
		own.Current.completeFrom(next, known.Current, known.Previous)
	} else {
		own.Current.completeFrom(known.Current, next, known.Previous)
	}
}

// completeFrom copies a missing definition from the first candidate that contains it, and prefers a candidate with the same files. The
// version and the candidates may be nil.
func (v *Version) completeFrom(candidates ...*Version) {
	if v == nil || v.IsComplete() {
		return
	}

	candidates = lists.Filter(candidates, func(c *Version) bool { return v.hasDefinitionOf(c) && c.IsComplete() })
	if len(candidates) > 0 {
		v.Private = cmp.Or(lists.Find(candidates, v.Equal), candidates[0]).Private
	}
}
