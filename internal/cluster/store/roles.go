package store

import (
	"encoding/json"
	"maps"
)

// keyRoles is the entry of the saved view that holds the hosts' roles.
const keyRoles = "roles"

// roles says which hosts are workers. It is saved with the view, so that a host which starts without quorum does not take
// them for administrators.
type roles struct {
	// Workers has an entry for each admitted host, by ID. It is nil until the roles are known.
	Workers map[string]bool `json:"workers"`
}

// restricts reports whether a host has only a worker's rights, like [restricted], but judges by the last known roles.
func (r roles) restricts(node string) bool {
	worker, admitted := r.Workers[node]
	return worker || (!admitted && len(r.Workers) > 0)
}

// decodeRoles decodes the saved roles. If the entry is damaged, it returns the zero value, which means unknown.
func decodeRoles(value []byte) (out roles) {
	if json.Unmarshal(value, &out) != nil {
		return roles{}
	}
	return out
}

// updateRoles takes the roles from the admissions, and reports whether they have changed. The caller holds mu.
func (t *Table) updateRoles() bool {
	workers := make(map[string]bool, len(t.admissions))
	for id, a := range t.admissions {
		workers[id] = a.Worker
	}
	if t.roles.Workers != nil && maps.Equal(t.roles.Workers, workers) {
		return false
	}
	t.roles.Workers = workers
	t.dirty[keyRoles], _ = json.Marshal(t.roles) // cannot fail for a map of strings
	return true
}
