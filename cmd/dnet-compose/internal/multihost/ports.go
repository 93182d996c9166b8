package multihost

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/httpapi"
)

// maxPorts bounds the ports that one label adds to a container.
const maxPorts = 1 << 17

// port is a published port, as in Docker's list of containers.
type port struct {
	IP          string `json:",omitempty"`
	PrivatePort int
	PublicPort  int `json:",omitempty"`
	Type        string
}

func (p port) key() string { return fmt.Sprintf("%d/%s", p.PrivatePort, p.Type) }

// servicePorts returns the fixed ports that dnet publishes for a container's service. Docker does not know them.
func servicePorts(c container) []port {
	if c.labels["com.docker.compose.oneoff"] == "True" { // from "compose run": it has the labels, but is no backend
		return nil
	}

	var ports []port
	for text := range strings.SplitSeq(c.labels[project.LabelPublish], ",") {
		// Without the label, text is empty and fails to parse. A host port of 0 means that the label specifies none.
		mapping, err := httpapi.ParsePortMapping(strings.TrimSpace(text))
		hasFixedPort := err == nil && mapping.HostPort != 0
		if hasFixedPort {
			ports = appendMapping(ports, mapping)
		}
	}
	return ports
}

// appendMapping appends one entry for each port of a mapping.
func appendMapping(ports []port, mapping httpapi.PortMapping) []port {
	if len(ports) > maxPorts {
		return ports
	}

	address := "0.0.0.0"
	if mapping.HostIP.IsValid() {
		address = mapping.HostIP.String()
	}

	rangeSize := 1
	if mapping.ContainerPortEnd > mapping.ContainerPort {
		rangeSize += int(mapping.ContainerPortEnd - mapping.ContainerPort)
	}
	for i := range rangeSize {
		ports = append(ports, port{
			IP:          address,
			PrivatePort: int(mapping.ContainerPort) + i,
			PublicPort:  int(mapping.HostPort) + i,
			Type:        cmp.Or(mapping.Protocol, "tcp"),
		})
	}
	return ports
}

// attachments is the part of a container's NetworkSettings that names its endpoints. Its list entry and its details both
// have it.
type attachments struct {
	Networks map[string]struct{ EndpointID, Gateway, IPv6Gateway string }
}

// findUnlistedEndpoints returns Docker's IDs of the endpoints through which a container may have ports that Docker does not
// list. Docker lists none for a container whose default route is on a plugin's network.
func findUnlistedEndpoints(description object, hasListedPorts bool) (ids []string) {
	if hasListedPorts {
		return nil
	}

	for _, n := range field[attachments](description, "NetworkSettings").Networks {
		if n.Gateway != "" || n.IPv6Gateway != "" {
			ids = append(ids, n.EndpointID)
		}
	}
	return ids
}

func (c container) findUnlistedEndpoints() []string {
	isPublished := func(p port) bool { return p.PublicPort != 0 }

	return findUnlistedEndpoints(c.entry, slices.ContainsFunc(field[[]port](c.entry, "Ports"), isPublished))
}

// readEndpoints returns dnet's endpoints on the hosts where one of the containers may have ports that Docker does not list.
func readEndpoints(ctx context.Context, containers []container) map[*host][]httpapi.Endpoint {
	var hosts []*host
	for _, c := range containers {
		if c.host.ListEndpoints != nil && len(c.findUnlistedEndpoints()) > 0 && !slices.Contains(hosts, c.host) {
			hosts = append(hosts, c.host)
		}
	}

	answers := make([][]httpapi.Endpoint, len(hosts))
	var group sync.WaitGroup
	for i, h := range hosts {
		group.Go(func() { answers[i] = h.ListEndpoints(ctx) })
	}
	group.Wait()

	byHost := map[*host][]httpapi.Endpoint{}
	for i, h := range hosts {
		byHost[h] = answers[i]
	}
	return byHost
}

// endpointPorts returns the published and the exposed ports of some endpoints. An endpoint's name is its ID in Docker.
func endpointPorts(all []httpapi.Endpoint, ids []string) (published, exposed []port) {
	for _, ep := range all {
		if !slices.Contains(ids, ep.Name) {
			continue
		}

		for _, mapping := range ep.Ports {
			published = appendMapping(published, mapping)
		}
		for _, text := range ep.ExposedPorts {
			number, protocol, _ := strings.Cut(text, "/")
			if private, err := strconv.Atoi(number); err == nil {
				exposed = append(exposed, port{PrivatePort: private, Type: protocol})
			}
		}
	}

	// Compose's verb "port" prints the first entry, which in Docker's list is that of IPv4.
	slices.SortStableFunc(published, func(a, b port) int { return cmp.Compare(strings.Count(a.IP, ":"), strings.Count(b.IP, ":")) })
	return published, exposed
}

// addListedPorts adds the ports that only dnet knows to a container's entry in a list. endpoints are those of its host.
func (d *Docker) addListedPorts(c container, endpoints []httpapi.Endpoint) {
	ports, exposed := endpointPorts(endpoints, c.findUnlistedEndpoints())
	if !d.config.OmitsServicePorts {
		ports = append(servicePorts(c), ports...)
	}
	isUp := c.isRunning() || field[string](c.entry, "State") == "paused"
	if len(ports)+len(exposed) == 0 || !isUp {
		return
	}

	published := map[string]bool{}
	for _, p := range ports {
		published[p.key()] = true
	}

	// Keep Docker's own entries, except one that shows a port as merely exposed although dnet publishes it.
	for _, p := range append(field[[]port](c.entry, "Ports"), exposed...) {
		isSuperseded := p.PublicPort == 0 && published[p.key()]
		if !isSuperseded && (p.PublicPort != 0 || !slices.Contains(ports, p)) {
			ports = append(ports, p)
		}
	}
	setField(c.entry, "Ports", ports)
}

// addInspectedPorts adds the ports that only dnet knows to a container's details.
func addInspectedPorts(ctx context.Context, c container, details object) {
	type binding struct {
		HostIP   string `json:"HostIp"`
		HostPort string
	}
	if !field[struct{ Running bool }](details, "State").Running {
		return
	}

	settings := field[object](details, "NetworkSettings")
	bindings := field[map[string][]binding](settings, "Ports")
	hasListedPorts := len(slices.Concat(slices.Collect(maps.Values(bindings))...)) > 0

	var own, exposed []port
	if ids := findUnlistedEndpoints(details, hasListedPorts); len(ids) > 0 && c.host.ListEndpoints != nil {
		own, exposed = endpointPorts(c.host.ListEndpoints(ctx), ids)
	}
	ports := append(servicePorts(c), own...)
	if len(ports)+len(exposed) == 0 {
		return
	}

	if bindings == nil {
		bindings = map[string][]binding{}
	}
	for _, p := range exposed {
		bindings[p.key()] = nil
	}
	for _, p := range ports {
		bindings[p.key()] = append(bindings[p.key()], binding{HostIP: p.IP, HostPort: strconv.Itoa(p.PublicPort)})
	}
	setField(settings, "Ports", bindings)
	setField(details, "NetworkSettings", settings)
}
