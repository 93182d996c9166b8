// Package declaration reads the YAML and JSON files that declare networks, policies, services and attachments. Errors name
// the file and the line.
package declaration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// Stdin is the special file name "-", which selects the standard input.
const Stdin = inputfile.Stdin

// Source identifies the files of a declaration.
type Source struct {
	// Files are paths of files or directories, at least one. Later Compose files override earlier ones.
	Files []string
	// Owner is the name with which the declared objects are labelled, so that a later apply can update or delete them.
	// It defaults to the name of the first path without its extension, or to the name of the Compose project.
	Owner string
	Stdin io.Reader
	// Compose reads Compose files.
	Compose Compose
	ComposeOptions
}

// Declared is the result of [Read]: the networks and other objects that the files declare, as a request to apply them.
type Declared struct {
	httpapi.Apply
	// Notes name the files and settings that have no effect.
	Notes []string `json:"notes,omitempty"`
	// Project is true if the files were Compose files.
	Project bool `json:"project,omitempty"`
}

// Read merges files and directories into one declaration.
func Read(ctx context.Context, from Source) (out Declared, err error) {
	found, err := from.find()
	if err != nil {
		return out, err
	}
	switch {
	case len(found.compose) > 0 || found.directory != "":
		out, err = from.readCompose(ctx, found)
	case from.ProjectName != "" || len(from.Profiles)+len(from.EnvFiles) > 0:
		err = invalid("%s: is not a Compose file; --project-name, --profile and --env-file do not apply", inputfile.Name(from.Files[0]))
	default:
		out.Apply, err = readAll(found.declarations)
		out.Owner, out.Source = ownerByName(from.Files[0]), sourcePath(from.Files[0])
	}
	if out.DefaultOwner = from.Owner == ""; !out.DefaultOwner {
		out.Owner = from.Owner
	}
	out.Notes = append(out.Notes, found.notes...)
	return out, err
}

// OwnerOf returns the owner name of the declaration in the given files. The owner name labels the objects that the
// declaration creates; see Source.Owner. The files need not exist.
func OwnerOf(ctx context.Context, from Source) (string, error) {
	if from.Owner != "" {
		return from.Owner, nil
	}
	if declared, err := Read(ctx, from); declared.Project {
		return declared.Owner, err
	}
	return ownerByName(from.Files[0]), nil
}

func ownerByName(path string) string {
	if path == Stdin {
		return "stdin"
	}
	if whole, err := filepath.Abs(path); err == nil {
		path = whole
	}
	name := filepath.Base(path)
	return strings.TrimSuffix(name, filepath.Ext(name))
}

func invalid(format string, args ...any) error {
	return cnm.E("", cnm.Invalid, fmt.Errorf(format, args...))
}

// readAll decodes the documents into one declaration, and reports all their errors together.
func readAll(documents []document) (out httpapi.Apply, err error) {
	out.Places = make(map[string]string)
	r := reader{places: out.Places}
	for _, d := range documents {
		r.file = inputfile.Name(d.Path)
		before := r.refused
		for _, node := range d.nodes {
			r.value(node, reflect.ValueOf(&out.Declaration).Elem(), "")
		}
		if d.err != nil {
			r.problems = append(r.problems, d.err)
		} else if r.refused == before && !slices.ContainsFunc(d.nodes, hasSection) {
			r.problems = append(r.problems, errEmpty(d.Path))
		}
	}
	return out, r.err()
}

func hasSection(node *yaml.Node) bool {
	top := inputfile.Fields(node)
	return slices.ContainsFunc([]string{"networks", "services", "containers"}, func(key string) bool { return top[key] != nil && top[key].Tag != "!!null" })
}

// errEmpty returns the error for a file that declares nothing. An empty file may come from an interrupted download, and
// applying it would delete every object that the file declared before.
func errEmpty(path string) error {
	return invalid("%s: is empty or declares nothing; to delete all that it has declared, write \"networks: {}\"", inputfile.Name(path))
}

func (r *reader) err() error {
	if len(r.problems) == 0 {
		return nil
	}
	if r.refused > maxProblems {
		r.problems = append(r.problems, invalid("and %d more errors", r.refused-maxProblems))
	}
	return cnm.E("", cnm.KindOf(r.problems[0]), errors.Join(r.problems...))
}
