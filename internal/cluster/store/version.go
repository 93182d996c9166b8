package store

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

// fields is a JSON object.
type fields map[string]json.RawMessage

func fieldsOf[R cnm.Network | cluster.RemoteEndpoint](record *R) (out fields, err error) {
	value, err := json.Marshal(record)
	if err == nil {
		err = json.Unmarshal(value, &out)
	}
	return out, err
}

// rewrite updates a network's stored JSON from the old record ("was") to the new record ("is"). The old record must have
// been decoded from that JSON. Unchanged fields and policies keep their stored form, which preserves any fields that a
// newer release added.
func rewrite(stored []byte, was, is *cnm.Network) (out fields, err error) {
	const policiesField = "policies"
	before, beforeErr := fieldsOf(was)
	after, afterErr := fieldsOf(is)
	if err := errors.Join(beforeErr, afterErr, json.Unmarshal(stored, &out)); err != nil {
		return nil, err
	}
	if len(was.Policies) > 0 && len(is.Policies) > 0 {
		var raw, known, edited []json.RawMessage
		err := errors.Join(json.Unmarshal(out[policiesField], &raw), json.Unmarshal(before[policiesField], &known), json.Unmarshal(after[policiesField], &edited))
		if err != nil {
			return nil, err
		}
		asStored := make(map[string]json.RawMessage)
		for i := range min(len(known), len(raw)) {
			asStored[string(known[i])] = raw[i]
		}
		for i, policy := range edited {
			if kept, unchanged := asStored[string(policy)]; unchanged {
				edited[i] = kept
			}
		}
		if after[policiesField], err = json.Marshal(edited); err != nil {
			return nil, err
		}
	}
	out.change(before, after)
	return out, nil
}

// rewriteFields applies the differences between an endpoint's old and new record to its stored JSON, preserving fields
// that a newer release added.
func rewriteFields(stored []byte, was, is *cluster.RemoteEndpoint) (out fields, err error) {
	before, beforeErr := fieldsOf(was)
	after, afterErr := fieldsOf(is)
	if err := errors.Join(beforeErr, afterErr, json.Unmarshal(stored, &out)); err != nil {
		return nil, err
	}
	out.change(before, after)
	return out, nil
}

// change edits the JSON object f to match an update from the "before" object to the "after" object. It deletes the
// removed keys, and sets the new or changed keys.
func (f fields) change(before, after fields) {
	maps.DeleteFunc(f, func(key string, _ json.RawMessage) bool { return before[key] != nil && after[key] == nil })
	for key, value := range after {
		if !bytes.Equal(value, before[key]) {
			f[key] = value
		}
	}
}
