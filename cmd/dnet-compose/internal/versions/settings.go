package versions

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Each release of Compose has its own hash of the same settings, and prints them in its own way. This file compares settings
// without depending on that release.

// shortenHash returns the part of a container's hash that the record has.
func shortenHash(hash string) string { return fmt.Sprintf("%.16s", hash) }

// NoteSettings records that a service's containers with a hash were created from some settings.
func (r *Record) NoteSettings(service, hash string, settings json.RawMessage) {
	r.noteSum(service, shortenHash(hash), r.SumSettings(settings))
}

// SumSettings returns the checksum by which the record knows some settings.
func (r *Record) SumSettings(settings json.RawMessage) string { return r.sum(settings) }

// settleSettings gives the containers that the pending deployment has created the settings that it has planned.
func (r *Record) settleSettings(outcome Outcome) {
	for id, planned := range r.Pending.Settings {
		for service, sum := range planned {
			for _, fingerprint := range outcome.Containers[id][service] {
				if hash, _, _ := strings.Cut(fingerprint, " "); !r.Hosts[id].HasHash(service, hash) {
					r.noteSum(service, hash, sum)
				}
			}
		}
	}
}

func (r *Record) noteSum(service, hash, sum string) {
	if r.Settings == nil {
		r.Settings = map[string]map[string]string{}
	}
	if r.Settings[service] == nil {
		r.Settings[service] = map[string]string{}
	}

	r.Settings[service][hash] = sum
}

// HasSettings reports whether a service's containers with a hash are known to have some settings. The record may be nil.
func (r *Record) HasSettings(service, hash string, settings json.RawMessage) bool {
	return r != nil && r.Settings[service][shortenHash(hash)] == r.sum(settings)
}

// HasHash reports whether a service has a container with a hash among some fingerprints.
func (c Containers) HasHash(service, hash string) bool {
	return slices.ContainsFunc(c[service], func(fingerprint string) bool { return strings.HasPrefix(fingerprint, shortenHash(hash)+" ") })
}

// forgetUnusedSettings drops the settings of the containers that no host has any more.
func (r *Record) forgetUnusedSettings() {
	for service, byHash := range r.Settings {
		maps.DeleteFunc(byHash, func(hash, _ string) bool {
			return !slices.ContainsFunc(slices.Collect(maps.Values(r.Hosts)), func(c Containers) bool { return c == nil || c.HasHash(service, hash) })
		})
		if len(byHash) == 0 {
			delete(r.Settings, service)
		}
	}
}

// IsEquivalent reports whether two definitions agree in what a rollback restores, apart from the scale. Two releases of Compose
// may have printed them.
func (d Definition) IsEquivalent(other Definition) bool {
	return bytes.Equal(normalize(d.withRestorableKeys().withoutScale()), normalize(other.withRestorableKeys().withoutScale()))
}

// normalize returns a definition in a form that is the same for all releases of Compose.
func normalize(d Definition) json.RawMessage {
	var decoded any
	_ = json.Unmarshal(encode(d), &decoded) // it is JSON

	return encode(dropDefaults(decoded))
}

// dropDefaults removes the keys that only some releases print: those without a value, and create_host_path, which has no
// effect on a container that exists.
func dropDefaults(value any) any {
	switch typed := value.(type) {
	case []any:
		for i, item := range typed {
			typed[i] = dropDefaults(item)
		}
	case map[string]any:
		maps.DeleteFunc(typed, func(key string, item any) bool { return key == "create_host_path" || dropDefaults(item) == nil })
		if len(typed) == 0 {
			return nil
		}
	}

	return value
}
