package multihost

import (
	"encoding/json"
	"maps"
	"strings"
)

// object is a JSON object of Docker's API. The fields that this package does not know pass through it unchanged.
type object map[string]json.RawMessage

// field returns the value of a field. A missing or malformed field has the zero value.
func field[T any](o object, key string) T {
	var value T
	_ = json.Unmarshal(o[key], &value) // see above
	return value
}

// setField sets a field. It removes other spellings of the key, which Go's JSON decoder in a client would accept too.
func setField[T any](o object, key string, value T) {
	if o == nil { // the host has sent null, or has left the object out
		return
	}
	maps.DeleteFunc(o, func(other string, _ json.RawMessage) bool { return strings.EqualFold(other, key) })
	o[key], _ = json.Marshal(value) // all values have come from JSON
}
