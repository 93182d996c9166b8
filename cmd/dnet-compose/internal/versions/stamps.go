package versions

// StampBlob is the name under which a host with live data stores its stamp: a number that grows with each deployment. The
// record has the stamp too, so a host with a lower one has returned to a snapshot.
const StampBlob = "stamp"

// noHost is the HostID of a reverted copy. It is not empty, because a host whose daemon is down has the empty ID.
const noHost = "none"

// Reversion says that a host has returned to a snapshot.
type Reversion struct {
	HostID string `json:"host_id"`
	// Stamp is the last one that the host had stored before that.
	Stamp int64 `json:"stamp"`
}

// StampKey returns the key of Record.Stamps. Logins without sudo have separate state directories, and so separate stamps.
func StampKey(hostID, stateDirectory string) string { return hostID + " " + stateDirectory }

// HostStamp is the stamp that a host has now in one of its state directories, or zero if it has none.
type HostStamp struct {
	HostID, StateDirectory string
	Stamp                  int64
}

// HasReverted reports whether a host has returned to a snapshot: the record has a higher stamp than the host.
func (r *Record) HasReverted(now HostStamp) bool {
	return now.Stamp < r.Stamps[StampKey(now.HostID, now.StateDirectory)]
}

// MarkReverted records that a host has lost its live copies. It drops the outdated stamp, so that a copy that becomes live
// afterwards is not lost again.
//
// A host without any stamp may only have lost its state directory, which is assumed if it still has a container of the
// copy's service.
func (r *Record) MarkReverted(now HostStamp, hasContainer func(service string) bool) {
	key := StampKey(now.HostID, now.StateDirectory)
	reversion := Reversion{HostID: now.HostID, Stamp: r.Stamps[key]}
	delete(r.Stamps, key)

	for i, entry := range r.Data {
		hasOnlyLostState := now.Stamp == 0 && hasContainer(entry.Service)
		if entry.HostID == now.HostID && entry.State == Live && !hasOnlyLostState {
			r.Data[i].HostID = noHost
			r.Data[i].Reverted = reversion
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
func (c Copy) IsReverted() bool { return c.Reverted != Reversion{} }
