package versions

import (
	"fmt"
	"strings"
)

// StampBlob is the name under which a host with live data stores its stamp: a number that grows with each deployment. The
// record has the stamp too, so a host with a lower one has returned to a snapshot.
const StampBlob = "stamp"

// revertedInfix turns the ID of a host into that of its state before the return to a snapshot.
const revertedInfix = " before stamp "

// StampKey returns the key of Record.Stamps. Logins without sudo have separate state directories, and so separate stamps.
func StampKey(hostID, stateDirectory string) string { return hostID + " " + stateDirectory }

// CompareStamp takes note of the stamp that a host has now. If the host has had a higher one, its live copies pass to an ID
// that no host has. All checks, also those of release 0.9.0, then treat the host as reinstalled.
//
// A host without any stamp may only have lost its state directory, which is assumed if it still has a container of the
// copy's service.
func (r *Record) CompareStamp(hostID, stateDirectory string, stamp int64, hasContainer func(service string) bool) {
	key := StampKey(hostID, stateDirectory)
	recorded := r.Stamps[key]
	if stamp >= recorded {
		return
	}

	delete(r.Stamps, key)

	for i, entry := range r.Data {
		hasOnlyLostState := stamp == 0 && hasContainer(entry.Service)
		if entry.HostID == hostID && entry.State == Live && !hasOnlyLostState {
			r.Data[i].HostID = fmt.Sprint(hostID, revertedInfix, recorded)
		}
	}
}

// SetStamp records the stamp that a host has stored.
func (r *Record) SetStamp(key string, stamp int64) {
	if r.Stamps == nil {
		r.Stamps = map[string]int64{}
	}

	r.Stamps[key] = stamp
}

// IsReverted reports whether the copy was lost when its host returned to a snapshot.
func (c Copy) IsReverted() bool { return strings.Contains(c.HostID, revertedInfix) }
