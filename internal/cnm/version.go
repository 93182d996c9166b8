package cnm

import (
	"encoding/json"
	"fmt"
)

// CheckVersion returns Unsupported if stored data has a format version above highest, meaning that a later release
// wrote it.
func CheckVersion(stored, highest int) error {
	if stored > highest {
		return E("", Unsupported, fmt.Errorf("has format version %d, but this release reads up to %d; use a newer release", stored, highest))
	}
	return nil
}

// MarshalList encodes structs as a JSON array, and adds a "version" field to each element. The array is not wrapped in a
// versioned object, because the stored lists without versions are bare arrays too.
func MarshalList[T any](list []T, version int) ([]byte, error) {
	text, err := json.Marshal(list)
	if err != nil {
		return nil, err
	}
	var objects []map[string]json.RawMessage
	if err := json.Unmarshal(text, &objects); err != nil {
		return nil, err
	}
	for _, object := range objects {
		object["version"] = fmt.Append(nil, version)
	}
	return json.Marshal(objects)
}

// UnmarshalList decodes the output of MarshalList, or an array without versions. If the list is damaged or too new it
// returns an error and no elements.
func UnmarshalList[T any](text []byte, highest int) ([]T, error) {
	var heads []struct{ Version int }
	if err := json.Unmarshal(text, &heads); err != nil {
		return nil, err
	}
	for _, head := range heads {
		if err := CheckVersion(head.Version, highest); err != nil {
			return nil, err
		}
	}
	var list []T
	if err := json.Unmarshal(text, &list); err != nil {
		return nil, err
	}
	return list, nil
}
