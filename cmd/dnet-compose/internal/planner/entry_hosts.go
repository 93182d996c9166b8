package planner

import (
	"cmp"
	"slices"
	"strings"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/override"
	"github.com/docker/libnetwork/httpapi"
)

// checkEntryHosts refuses to close the project's ports on a host that compose.hosts does not list, unless the user says so. A
// load balancer or a DNS record may point at that host.
func (p *planner) checkEntryHosts() {
	if p.ClosePorts || !p.Cluster.IsWritable() {
		return
	}

	var names, lines, services []string
	for _, want := range p.overrides.ListReservations(p.Services) {
		for _, member := range p.Cluster.Hosts {
			if !p.isInEffect(want) && p.closesPortsOn(member, want) {
				lists.AddOnce(&names, member.Name)
				lists.AddOnce(&lines, cmp.Or(member.Login, member.Name))
				lists.AddOnce(&services, want.Service)
			}
		}
	}

	if len(names) > 0 {
		p.Refuse("the ports of %s are open on %s, which %s does not list, and to which clients may connect\n"+
			"to close them there, run: %s\nto keep them open, add to %[3]s:\n%[5]s",
			lists.Join(services), lists.Join(names), p.project.FileName(), p.UpCommandWith("--close-ports"), strings.Join(lines, "\n"))
	}
}

// closesPortsOn reports whether a host now publishes the ports of a dnet service, and would not under a new reservation.
func (p *planner) closesPortsOn(member httpapi.Host, want override.Reservation) bool {
	s := lists.Find(p.Cluster.Balanced, want.IsFor)
	if len(s.IngressPorts) == 0 || len(want.Hosts) == 0 || slices.Contains(want.Hosts, member.ID) {
		return false
	}
	if member.Status == httpapi.HostDown || p.isReinstalled(member) {
		return false
	}

	if have := p.overrides.FindReservation(s); have != nil && len(have.Hosts) > 0 {
		return slices.Contains(have.Hosts, member.ID) && slices.Contains(s.IngressHosts, member.Name)
	}

	return len(s.IngressHosts) == 0 // hosts that the user has named go on
}
