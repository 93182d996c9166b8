package project

import (
	"bytes"

	"go.yaml.in/yaml/v4"
)

// Replaced is a value that takes the place of the project's, instead of being merged with it.
type Replaced[T any] struct{ Value T }

// MarshalYAML implements yaml.Marshaler.
func (r Replaced[T]) MarshalYAML() (any, error) {
	var node yaml.Node
	err := node.Encode(r.Value)
	node.Tag = "!override"
	return &node, err
}

// EncodeComposeFile returns the text of a generated Compose file.
func EncodeComposeFile[T any](file T) ([]byte, error) {
	var text bytes.Buffer
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)

	if err := encoder.Encode(file); err != nil {
		return nil, err
	}
	if err := encoder.Close(); err != nil {
		return nil, err
	}

	// The values have been interpolated once already.
	return bytes.ReplaceAll(text.Bytes(), []byte("$"), []byte("$$")), nil
}
