package multihost

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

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
		if !hasFixedPort || len(ports) > maxPorts {
			continue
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
	}
	return ports
}

// addListedPorts adds the ports of its service to a container's entry in a list.
func addListedPorts(c container) {
	ports := servicePorts(c)
	isUp := c.isRunning() || field[string](c.entry, "State") == "paused"
	if len(ports) == 0 || !isUp {
		return
	}

	published := map[string]bool{}
	for _, p := range ports {
		published[p.key()] = true
	}

	// Keep Docker's own entries, except one that shows a port as merely exposed although dnet publishes it.
	for _, p := range field[[]port](c.entry, "Ports") {
		isSuperseded := p.PublicPort == 0 && published[p.key()]
		if !isSuperseded {
			ports = append(ports, p)
		}
	}
	setField(c.entry, "Ports", ports)
}

// addInspectedPorts adds the ports of its service to a container's details.
func addInspectedPorts(c container, details object) {
	type binding struct {
		HostIP   string `json:"HostIp"`
		HostPort string
	}
	ports := servicePorts(c)
	if len(ports) == 0 || !field[struct{ Running bool }](details, "State").Running {
		return
	}

	settings := field[object](details, "NetworkSettings")
	bindings := field[map[string][]binding](settings, "Ports")
	if bindings == nil {
		bindings = map[string][]binding{}
	}
	for _, p := range ports {
		bindings[p.key()] = append(bindings[p.key()], binding{HostIP: p.IP, HostPort: strconv.Itoa(p.PublicPort)})
	}
	setField(settings, "Ports", bindings)
	setField(details, "NetworkSettings", settings)
}
