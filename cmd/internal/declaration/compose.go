package declaration

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/httpapi"
)

// ExtensionKey is the Compose extension key whose sections hold dnet's own settings, such as policies.
const ExtensionKey = "x-dnet"

// Compose reads Compose files.
type Compose interface {
	// ReadCompose returns the networking of a Compose project as a declaration. The project's name becomes the
	// declaration's Owner.
	ReadCompose(context.Context, ComposeRequest) (ComposeProject, error)
}

// ComposeOptions holds the flags that dnet shares with Docker Compose.
type ComposeOptions struct {
	ProjectName        string
	Profiles, EnvFiles []string
}

// File holds the path and content of an input file. The content is kept because a pipe cannot be read twice.
type File struct {
	Path string
	Text []byte
}

// ComposeRequest describes the Compose project to read: its files and options.
type ComposeRequest struct {
	ComposeOptions
	Files []File
	// Directory is the path of the Compose project's directory, if the user named a directory. It is empty if the user
	// named the Compose files.
	Directory string
	// Defaults is the number of files that were found automatically in the project's directory, under default names
	// such as compose.yaml. These files come first in the Files field. If $COMPOSE_FILE is set, the files that it lists
	// are used in their place.
	Defaults int
}

// ComposeProject is a Compose project converted to a declaration.
type ComposeProject struct {
	Declared
	// Files are the paths of all files that were read, the main one first.
	Files []string `json:"files,omitempty"`
	// NetworkNames maps each network's key in the Compose file to its actual name.
	NetworkNames map[string]string `json:"network_names,omitempty"`
	// Extensions holds the Compose file's "x-dnet" sections, which contain dnet's own settings. Each section is encoded
	// as a dnet declaration in JSON.
	Extensions []json.RawMessage `json:"extensions,omitempty"`
}

// ComposeAnswer is what dnet-compose prints, as JSON.
type ComposeAnswer struct {
	ComposeProject
	Error *httpapi.Error `json:"error,omitempty"`
}

func (from Source) readCompose(ctx context.Context, f found) (Declared, error) {
	failed := Declared{Project: true}
	request := ComposeRequest{ComposeOptions: from.ComposeOptions, Directory: f.directory, Defaults: f.defaults}
	request.ProjectName = cmp.Or(request.ProjectName, from.Owner)
	for _, d := range f.compose {
		if d.err != nil {
			return failed, d.err
		}
		request.Files = append(request.Files, d.File)
	}
	p, err := from.Compose.ReadCompose(ctx, request)
	if err != nil {
		return failed, err
	}
	p.Project, p.Source = true, sourcePath(p.Files[0])
	for _, text := range p.Extensions {
		f.declarations = append(f.declarations, extension(p.Files[0], text))
	}
	for _, d := range f.declarations {
		more, err := readAll([]document{d})
		if err == nil {
			err = p.merge(more)
		}
		if err != nil {
			return failed, err
		}
		p.Files = append(p.Files, d.Path)
	}
	if f.directory == "" && p.Source != "" {
		beside, _, _ := loadDirectory(filepath.Dir(p.Files[0])) // ignore errors: the directory may be unreadable
		f.others = append(f.others, slices.DeleteFunc(beside, func(d document) bool {
			_, overrides := ComposeNames()
			return !isDeclaration(d) && !slices.Contains(overrides, filepath.Base(d.Path))
		})...)
	}
	p.skip(f.others)
	return p.Declared, nil
}

// extension parses an x-dnet section of a Compose file.
func extension(file string, text json.RawMessage) document {
	d := document{File: File{Path: inputfile.Name(file) + ": " + ExtensionKey}}
	d.nodes, d.err = inputfile.ParseJSON(text)
	dropLines(d.nodes)
	return d
}

// ReadPolicies returns the policies in the x-dnet sections of a Compose file, keyed by network name and then by policy name.
// It returns an error for any other key in these sections. networkNames maps the keys of the file's networks to their names.
func ReadPolicies(file string, sections []json.RawMessage, networkNames map[string]string) (map[string]map[string]httpapi.DeclaredPolicy, error) {
	p := ComposeProject{NetworkNames: networkNames}
	for _, text := range sections {
		d := extension(file, text)
		for _, node := range d.nodes {
			if others := keysBesidePolicies(node); len(others) > 0 {
				return nil, invalid("%s: dnet compose applies only the policies of networks; remove: %s", d.Path, strings.Join(others, ", "))
			}
		}
		more, err := readAll([]document{d})
		if err == nil {
			err = p.merge(more)
		}
		if err != nil {
			return nil, err
		}
	}
	out := map[string]map[string]httpapi.DeclaredPolicy{}
	for name, n := range p.Networks {
		if len(n.Policies) > 0 {
			out[name] = n.Policies
		}
	}
	return out, nil
}

func keysBesidePolicies(node *yaml.Node) (out []string) {
	for key, section := range inputfile.Fields(node) {
		if key != "networks" {
			out = append(out, key)
			continue
		}
		for name, n := range inputfile.Fields(section) {
			for field := range inputfile.Fields(n) {
				if field != "policies" && field != "external" {
					out = append(out, "networks."+name+"."+field)
				}
			}
		}
	}
	slices.Sort(out)
	return out
}

// dropLines clears the line numbers of nodes parsed from an x-dnet section. The section arrives as generated JSON, so
// its line numbers would not match the user's file.
func dropLines(nodes []*yaml.Node) {
	for _, node := range nodes {
		node.Line = 0
		if node.Tag == "!!null" {
			node.Value = "" // treat JSON null like a YAML key without a value
		}
		dropLines(node.Content)
	}
}

// skip adds a note for the user about each file that is in the Compose project's directory but is not part of the
// project. It also lists the policies of such a file in p.Keep, so that applying the project does not delete them.
func (p *ComposeProject) skip(others []document) {
	read := make(map[string]bool)
	for _, path := range p.Files {
		read[sourcePath(path)] = true
	}
	for _, d := range others {
		if read[sourcePath(d.Path)] {
			continue
		}
		p.Notes = append(p.Notes, fmt.Sprintf("%s is not applied; add it with -f if it belongs to the project", d.Path))
		for key, n := range inputfile.Fields(d.top()["networks"]) {
			for policy := range inputfile.Fields(inputfile.Fields(n)["policies"]) {
				p.Keep = append(p.Keep, "networks/"+p.networkName(key)+"/policies/"+policy)
			}
		}
	}
}

// networkName returns the actual name of the network with the given Compose key. Any other name is returned unchanged.
func (p *ComposeProject) networkName(key string) string { return cmp.Or(p.NetworkNames[key], key) }

// merge adds the networks, services and containers of another declaration to the Compose project.
func (p *ComposeProject) merge(more httpapi.Apply) error {
	for _, key := range slices.Sorted(maps.Keys(more.Networks)) {
		if err := p.mergeNetwork(p.networkName(key), more.Networks[key], more.Places["networks/"+key]); err != nil {
			return err
		}
	}
	for name, service := range more.Services {
		service.Network = p.networkName(service.Network)
		if !insert(&p.Services, name, service) {
			return invalid("%s: service %q is declared twice", more.Places["services/"+name], name)
		}
	}
	for id, container := range more.Containers {
		byKey := container.Networks
		container.Networks = nil
		for key, attachment := range byKey {
			insert(&container.Networks, p.networkName(key), attachment)
		}
		if !insert(&p.Containers, id, container) {
			return invalid("%s: container %q is declared twice", more.Places["containers/"+id], id)
		}
	}
	for path, place := range more.Places {
		insert(&p.Places, path, place)
	}
	return nil
}

func (p *ComposeProject) mergeNetwork(name string, n httpapi.DeclaredNetwork, place string) error {
	if slices.Contains(p.Keep, "networks/"+name) {
		p.Notes = append(p.Notes, fmt.Sprintf("%s: network %q is left unchanged: only inactive profiles use it", place, name))
		return nil
	}
	policies := n.Policies
	n.Policies = nil
	bare := reflect.DeepEqual(n, httpapi.DeclaredNetwork{External: n.External})
	n.External = n.External || (bare && policies != nil)
	if !insert(&p.Networks, name, n) && !bare {
		return invalid("%s: network %q is defined by the Compose file; only policies can be added to it", place, name)
	}
	n = p.Networks[name]
	for key, policy := range policies {
		for i, source := range policy.From {
			if network, is := strings.CutPrefix(source, "network:"); is {
				policy.From[i] = "network:" + p.networkName(network)
			}
		}
		for i := 0; policy.Egress != nil && i < len(policy.Egress.Allow); i++ {
			if rest, is := strings.CutPrefix(policy.Egress.Allow[i], "network:"); is {
				end := strings.IndexAny(rest+",", ",:")
				policy.Egress.Allow[i] = "network:" + p.networkName(rest[:end]) + rest[end:]
			}
		}
		if !insert(&n.Policies, key, policy) {
			return invalid("%s: policy %q of network %q is declared twice", place, key, name)
		}
	}
	p.Networks[name] = n
	return nil
}

// insert adds an entry to *into, allocating the map if it is nil. It returns false and changes nothing if the key
// already exists.
func insert[V any](into *map[string]V, key string, value V) bool {
	if _, has := (*into)[key]; has {
		return false
	}
	if *into == nil {
		*into = make(map[string]V)
	}
	(*into)[key] = value
	return true
}
