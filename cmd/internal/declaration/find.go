package declaration

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/httpapi"
)

// document is a parsed file, or the reason why it cannot be read.
type document struct {
	File
	nodes []*yaml.Node
	err   error
}

func load(path string, stdin io.Reader) (d document) {
	d.Path = path
	if d.Text, d.err = inputfile.Read(path, stdin, inputfile.MaxSize); d.err == nil {
		d.nodes, d.err = inputfile.Parse(inputfile.Name(path), d.Text)
	}
	return d
}

// top returns the top-level keys of the first YAML document.
func (d document) top() map[string]*yaml.Node {
	if len(d.nodes) == 0 {
		return nil
	}
	return inputfile.Fields(d.nodes[0])
}

// found holds the input files that the user's paths refer to, grouped by kind: Compose files, dnet declarations and
// other files.
type found struct {
	compose, declarations []document
	// directory is the path of the Compose project's directory, if the user named a directory. It is empty if the user
	// named the Compose files.
	directory string
	// defaults is the number of Compose files that were found automatically, under default names such as compose.yaml.
	// These files come first in found.compose.
	defaults int
	// others holds all YAML and JSON files in the Compose project's directories. It is used to tell the user which
	// files are not applied.
	others []document
	notes  []string
}

func (from Source) find() (out found, err error) {
	for _, path := range from.Files {
		if info, err := os.Stat(path); path != Stdin && err == nil && info.IsDir() {
			if err := out.addDirectory(path, from.EnvFiles); err != nil {
				return out, err
			}
			continue
		}
		out.add(load(path, from.Stdin))
	}
	return out, nil
}

func (f *found) add(d document) {
	switch {
	case slices.ContainsFunc(f.declarations, func(o document) bool { return filepath.Clean(o.Path) == filepath.Clean(d.Path) }):
	case isCompose(d), (len(f.compose) > 0 || f.directory != "") && !isDeclaration(d):
		f.compose = append(f.compose, d)
	default:
		f.declarations = append(f.declarations, d)
	}
}

func (f *found) addDirectory(path string, envFiles []string) error {
	all, subdirectories, err := loadDirectory(path)
	if err != nil {
		return err
	}
	project := projectIn(all)
	plain := slices.ContainsFunc(all, func(d document) bool { return !onlyPolicies(d) }) && !slices.ContainsFunc(all, isCompose)
	if project == nil && !setsComposeFile(path, envFiles) && (plain || os.Getenv("COMPOSE_FILE") == "") {
		if len(all) == 0 {
			return invalid("directory %q: has no file that ends in .yaml, .yml or .json", path)
		}
		for _, d := range all {
			if len(f.compose) == 0 {
				f.declarations = append(f.declarations, d)
			} else {
				f.add(d)
			}
		}
		if len(subdirectories) > 0 {
			f.notes = append(f.notes, fmt.Sprintf("%s: subdirectories are not read: %s", path, strings.Join(subdirectories, ", ")))
		}
		return nil
	}
	if len(f.compose) == 0 {
		f.directory, f.defaults = path, len(project)
	}
	f.compose, f.others = append(f.compose, project...), append(f.others, all...)
	for _, d := range all {
		if onlyPolicies(d) {
			f.add(d)
		} else if err := brokenPolicies(d); err != nil {
			return err
		}
	}
	return nil
}

func loadDirectory(path string) (files []document, subdirectories []string, err error) {
	entries, err := os.ReadDir(path)
	for _, entry := range entries {
		switch name := entry.Name(); {
		case entry.IsDir() && name[0] != '.':
			subdirectories = append(subdirectories, name)
		case entry.Type()&^os.ModeSymlink == 0 && slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(name))):
			files = append(files, load(filepath.Join(path, name), nil))
		}
	}
	return files, subdirectories, err
}

// setsComposeFile reports whether the project's environment file may set COMPOSE_FILE, in which case the Compose files
// can have any name.
func setsComposeFile(directory string, envFiles []string) bool {
	if len(envFiles) > 0 {
		return true // --env-file implies Compose; do not read the file, which may be a pipe
	}
	text, _ := inputfile.Read(filepath.Join(directory, ".env"), nil, inputfile.MaxSize) // ignore errors: most directories have no .env
	for line := range strings.Lines(string(text)) {
		if strings.HasPrefix(strings.TrimPrefix(strings.TrimSpace(line), "export "), "COMPOSE_FILE") {
			return true
		}
	}
	return false
}

// IsPipe reports whether path refers to stdin, an inherited file descriptor, or a special file such as a named pipe.
// Such a path says nothing about the format of the content.
func IsPipe(path string) bool {
	if path == Stdin || path == "/dev/stdin" || strings.HasPrefix(path, "/dev/fd/") || strings.HasPrefix(path, "/proc/self/fd/") {
		return true
	}
	info, err := os.Stat(path)
	return err == nil && !info.IsDir() && !info.Mode().IsRegular()
}

// sourcePath returns the absolute path that identifies a file or directory, or "" for a pipe. It resolves symbolic
// links in the directory part, but not in a file's own name. Two projects that link to one shared file therefore get
// different paths.
func sourcePath(path string) string {
	directory, err := filepath.Abs(path)
	if err != nil || IsPipe(path) {
		return ""
	}
	name := ""
	if info, err := os.Stat(directory); err != nil || !info.IsDir() {
		directory, name = filepath.Split(directory)
	}
	if target, err := filepath.EvalSymlinks(directory); err == nil {
		directory = target
	}
	return filepath.Join(directory, name)
}

// ComposeNames returns the default names of Compose files and of their override files, in Docker Compose's order of
// preference. Compose uses the first match from each list.
func ComposeNames() (main, overrides []string) {
	return []string{"compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"},
		[]string{"compose.override.yml", "compose.override.yaml", "docker-compose.override.yml", "docker-compose.override.yaml"}
}

// projectIn picks the files of a Compose project from the files of a directory. It returns nil if there is no project.
// If the directory has only one file, the Compose file may have any name. Otherwise the main file must have a default
// name such as compose.yaml, and the result also includes the override file, if there is one.
func projectIn(all []document) (out []document) {
	if len(all) == 1 {
		if isCompose(all[0]) {
			return all
		}
		return nil
	}
	main, overrides := ComposeNames()
	for _, names := range [][]string{main, overrides} {
		for _, name := range names {
			i := slices.IndexFunc(all, func(d document) bool { return filepath.Base(d.Path) == name })
			if i < 0 {
				continue
			}
			if out == nil && !isCompose(all[i]) {
				return nil // the file has a Compose name, but holds a dnet declaration
			}
			out = append(out, all[i])
			break
		}
		if out == nil {
			return nil
		}
	}
	return out
}

// isDeclaration reports whether a file has keys that no Compose file has.
func isDeclaration(d document) bool {
	top := d.top()
	for section, key := range map[string]string{"networks": "policies", "services": "network"} {
		for _, node := range inputfile.Fields(top[section]) {
			if inputfile.Fields(node)[key] != nil {
				return true
			}
		}
	}
	return top["containers"] != nil
}

// onlyPolicies reports whether a file adds policies to networks that it does not define.
func onlyPolicies(d document) bool { return isDeclaration(d) && onlyNetworkNames(d) }

// brokenPolicies returns the parse errors of d if d looks like a malformed policy file, and otherwise nil. Such a file
// must not be skipped silently, because the apply would then delete the policies previously created from the file.
func brokenPolicies(d document) error {
	if d.err != nil && bytes.Contains(d.Text, []byte("policies")) && bytes.Contains(d.Text, []byte("networks")) {
		return d.err
	}
	if len(d.top()) != 1 || !onlyNetworkNames(d) || isCompose(d) || d.top()["networks"].Kind == yaml.SequenceNode {
		return nil
	}
	_, err := readAll([]document{d})
	return err
}

// onlyNetworkNames reports whether a file only refers to networks without defining them. In such a file, the networks
// have no settings other than "policies" and "external", and there are no services or containers.
func onlyNetworkNames(d document) bool {
	top := d.top()
	settings := append(keys(reflect.TypeFor[httpapi.DeclaredNetwork]()), "name", ExtensionKey)
	for _, node := range inputfile.Fields(top["networks"]) {
		for key := range inputfile.Fields(node) {
			if key != "policies" && key != "external" && slices.Contains(settings, key) {
				return false
			}
		}
	}
	return top["services"] == nil && top["containers"] == nil && top["networks"] != nil
}

// isCompose distinguishes a Compose file from a declaration by its keys, or else by its name.
func isCompose(d document) bool {
	if isDeclaration(d) {
		return false
	}
	top := d.top()
	for _, key := range []string{"name", "version", "include", "volumes", "configs", "secrets", "models"} {
		if top[key] != nil {
			return true
		}
	}
	known := keys(reflect.TypeFor[httpapi.DeclaredService]())
	for _, service := range inputfile.Fields(top["services"]) {
		for key := range inputfile.Fields(service) {
			if !slices.Contains(known, key) {
				return true
			}
		}
	}
	name := filepath.Base(d.Path)
	return strings.HasPrefix(name, "compose.") || strings.HasPrefix(name, "docker-compose.")
}
