// Package composefile reads the networking of Compose projects. It is separate from package declaration because the Compose loader
// would slow the start of dnet.
package composefile

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"go.yaml.in/yaml/v4"

	"github.com/docker/libnetwork/cmd/internal/declaration"
	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/internal/cnm"
)

// Read returns the networks of a project and the attachments of each container that Docker Compose would create. Override
// files, variables, profiles and the project's name follow the rules of Docker Compose.
func Read(ctx context.Context, request declaration.ComposeRequest) (out declaration.ComposeProject, err error) {
	s := &sources{ComposeRequest: request, places: make(map[string]string)}
	if err := s.prepare(); err != nil {
		return out, err
	}
	p, err := s.load(ctx)
	if err != nil {
		return out, s.loadError(err)
	}
	if len(p.AllServices()) == 0 && !s.emptyServices && (!s.emptyNetworks || len(p.Networks) > 0) {
		return out, invalid(`%s: is a Compose file without services, so it declares nothing; a file of networks has no "name" or "version" key `+
			`and is not called compose.yaml; to delete all that the project has declared, write "services: {}"`, inputfile.Name(s.Files[0].Path))
	}
	c := converter{Project: p, places: s.places, notes: s.notes}
	out, err = c.declared()
	out.Files = s.paths
	return out, err
}

// loadError wraps an error from the Compose loader with an error kind and the names of the files.
func (s *sources) loadError(err error) error {
	var names []string
	for _, file := range s.Files {
		names = append(names, inputfile.Name(file.Path))
	}
	kind := cnm.Invalid
	if errors.Is(err, fs.ErrNotExist) {
		kind = cnm.NotFound
	}
	return cnm.E("", kind, fmt.Errorf("compose file %s: %s", strings.Join(names, ", "), inputfile.Shorten(err.Error())))
}

func invalid(format string, args ...any) error {
	return cnm.E("", cnm.Invalid, fmt.Errorf(format, args...))
}

// unread returns notes for the user that list the Compose service keys that dnet ignores. For DNS and hosts file keys,
// the note says where to set them instead.
func unread(services types.Services) (notes []string, err error) {
	const (
		ofProgram = iota
		ofContainer
	)
	found := [2][]string{}
	for _, service := range services {
		if service.Deploy != nil {
			deploy := *service.Deploy
			deploy.Replicas = nil
			if reflect.ValueOf(deploy).IsZero() {
				service.Deploy = nil // do not report "deploy" as ignored: its only key is "replicas", which dnet reads
			}
		}
		service.Ports = nil // avoid marshalling the ports: the Compose loader expands a range into thousands of entries
		text, err := yaml.Marshal(service)
		if err != nil {
			return nil, err
		}
		var keys map[string]any
		if err := yaml.Unmarshal(text, &keys); err != nil {
			return nil, err
		}
		for key := range keys {
			switch key {
			case "networks", "ports", "container_name", "scale", "mac_address", "network_mode", "profiles", "extends", "expose", "labels", "hostname", "links", "external_links":
			case "depends_on": // not reported, because the Compose loader adds this key even if the file lacks it
			case "dns", "dns_search", "dns_opt", "domainname", "extra_hosts":
				found[ofContainer] = append(found[ofContainer], key)
			default:
				found[ofProgram] = append(found[ofProgram], key)
			}
		}
	}
	for i, format := range []string{"only networks and ports are read; without effect: %s", "set these where the containers are started, not here: %s"} {
		slices.Sort(found[i])
		if len(found[i]) > 0 {
			notes = append(notes, fmt.Sprintf(format, strings.Join(slices.Compact(found[i]), ", ")))
		}
	}
	return notes, nil
}
