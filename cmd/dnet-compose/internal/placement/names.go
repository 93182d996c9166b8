package placement

import (
	"strconv"
	"strings"
)

// labelComposeService is the label in which Compose names the service of a container.
const labelComposeService = "com.docker.compose.service"

// HostsOfContainer returns the hosts of the service to which a container's name belongs, or nil. The name is the
// service's container_name if it has one, and otherwise PROJECT-SERVICE-NUMBER.
func (p *Placement) HostsOfContainer(name string) []string {
	for _, service := range p.All() {
		explicitName := p.services[service].ContainerName
		number, hasPrefix := strings.CutPrefix(name, p.project.Name+p.Separator+service+p.Separator)
		_, err := strconv.ParseUint(number, 10, 32)
		isNumbered := hasPrefix && err == nil

		if (explicitName != "" && explicitName == name) || (explicitName == "" && isNumbered) {
			return p.hostsByService[service]
		}
	}

	return nil
}

// IsMisplaced reports whether the labels of a container on a host name a service that does not belong there.
func (p *Placement) IsMisplaced(host string, labels map[string]string) bool {
	return !p.IsPlacedOn(host, labels[labelComposeService])
}
