package versions

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// This file tells whether a checkout is about to undo what another checkout has deployed.

// maxMarks bounds ServiceVersions.Marks.
const maxMarks = 16

// Source says where the last successful deployment has come from.
type Source struct {
	// Commit is empty if the checkout's commit was unknown.
	Commit   string `json:"commit,omitempty"`
	Checkout string `json:"checkout"`
}

// Image returns the name of a service's image, as the Compose file gives it.
func (d Definition) Image() string { return decodeKey[string](d, "image") }

func (d Definition) environment() map[string]string {
	return decodeKey[map[string]string](d, "environment")
}

// Environment returns the variables as the containers see them. In a definition, each "$" is doubled.
func (d Definition) Environment() map[string]string {
	variables := d.environment()
	for name, value := range variables {
		variables[name] = strings.ReplaceAll(value, "$$", "$")
	}

	return variables
}

// ListChangedVariables returns the names of the variables that next changes or removes.
func (d Definition) ListChangedVariables(next Definition) []string {
	changed := d.environment()
	nextValues := next.environment()

	maps.DeleteFunc(changed, func(name, value string) bool {
		nextValue, isSet := nextValues[name]
		return isSet && nextValue == value
	})

	return slices.Sorted(maps.Keys(changed))
}

// mark returns the checksum by which the record remembers that a checkout has deployed a definition's variables and image.
// Without that mark, up asks before the checkout replaces these values, because it may be undoing a colleague's change.
func (r *Record) mark(checkout string, d Definition) string {
	return r.sum(encode(checkout), encode(d.environment()), encode(d.Image()))
}

// AddMark notes that a checkout has set out to deploy a definition of a service.
func (r *Record) AddMark(service, checkout string, d Definition) {
	recorded := r.Of(service)
	added := r.mark(checkout, d)

	others := slices.DeleteFunc(recorded.Marks, func(entry string) bool { return entry == added })
	recorded.Marks = append(others[max(0, len(others)+1-maxMarks):], added)
}

// FindUnseen returns the deployed definition of a service if a checkout has never deployed these variables and this image. It returns
// nil if the checkout has, or if no host that has answered stores the definition.
func (r *Record) FindUnseen(service, checkout string) Definition {
	recorded := r.Of(service)
	if recorded.Current == nil || slices.Contains(recorded.Marks, r.mark(checkout, recorded.Current.Definition)) {
		return nil
	}

	return recorded.Current.Definition
}

// Selection says which of a checkout's files a command has used. The paths are relative to compose.hosts.
type Selection struct {
	Target string   `json:"target,omitempty"`
	Files  []string `json:"files"`
	// EnvFiles is empty for the default .env.
	EnvFiles []string `json:"env_files,omitempty"`
	// AreFound is true if no flag or exported variable has named the Files.
	AreFound bool `json:"found,omitempty"`
	// OverrideSum is the result of Record.SumOverride for the second of the Files, or empty.
	OverrideSum string `json:"override_sum,omitempty"`
}

// SumOverride returns a keyed checksum of an override file, which may contain passwords.
func (r *Record) SumOverride(contents []byte) string { return r.sum(encode(contents)) }

// AreSameFiles reports whether two lists of a Selection name the same files. Of a file outside the checkout, only the
// name counts, because its directory differs between machines.
func AreSameFiles(some, others []string) bool {
	return slices.EqualFunc(some, others, func(one, other string) bool {
		areOutside := !filepath.IsLocal(one) && !filepath.IsLocal(other)
		return one == other || (areOutside && filepath.Base(one) == filepath.Base(other))
	})
}
