package override

import (
	"slices"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/httpapi"
)

// listEntryHosts returns the value of httpapi.Reservation.Hosts for one of the project's dnet services. It is empty for a service
// that has never published a port. One that gives its ports up keeps its hosts, because its old backends still publish them.
func (o *Set) listEntryHosts(balancer, key string) []string {
	publishes := slices.ContainsFunc(o.project.All(), func(service string) bool {
		hasPorts := o.project.Services[service].Labels[project.LabelPublish]+o.LabelsOf(service)[project.LabelPublish] != ""
		return hasPorts && o.FindBalancerOn(service, key) == balancer
	})
	hasPublished := slices.ContainsFunc(o.cluster.Balanced, func(s httpapi.BalancedService) bool {
		have := o.FindReservation(s)
		return s.Name == balancer && s.Network == o.Overlays[key] && have != nil && len(have.Hosts) > 0
	})
	if !publishes && !hasPublished {
		return nil
	}

	return o.listedIDs
}
