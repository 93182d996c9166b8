package planner

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/lists"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/plan"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/internal/cnm"
)

// This file says what takes the place of the containers that a command stops, so that new connections can wait for it.

// planSuccessions describes the successors of all services, and plans to check afterwards that their names have kept their
// addresses.
func (p *planner) planSuccessions() {
	if p.NoStart {
		return
	}

	p.Add(plan.FollowAddresses{})
	if !p.Cluster.IsWritable() { // a hold is part of the network's record
		return
	}

	p.Successions = map[string]survey.Succession{}
	for name, s := range p.project.Services {
		if s.GetScale() > 0 {
			p.Successions[name] = p.describeSuccession(s)
		}
	}
}

func (p *planner) describeSuccession(s types.ServiceConfig) survey.Succession {
	out := survey.Succession{Surplus: p.listSurplus(s), HasOwnPorts: len(p.overrides.DockerPorts(s.Name)) > 0}
	for _, h := range p.reachableHostsOf(s.Name) {
		out.Hosts = append(out.Hosts, h.ID)
	}

	if owner, isGuest := strings.CutPrefix(s.NetworkMode, types.ServicePrefix); isGuest {
		out.SharesNamespace, s = true, p.project.Services[owner]
	}
	for _, key := range lists.SortedKeys(s.Networks) {
		if !p.overrides.HasContainersOn(s, key) {
			continue
		}

		// The published ports are held on the first network, so it must be the one with the VIP.
		network := survey.HeldNetwork{Name: p.project.Model.Networks[key].Name, Overlay: p.overrides.Overlays[key], Holder: p.overrides.HolderOf(s, key)}
		if p.overrides.FindBalancerOn(s.Name, key) != "" {
			out.Networks = slices.Insert(out.Networks, 0, network)
		} else {
			out.Networks = append(out.Networks, network)
		}
	}

	out.Published, out.Publishers = listPublishedTCP(p.project.FixedPorts(s.Name)), out.Hosts
	if _, publishes := p.overrides.BalancerOf(s); publishes && p.overrides.PublishesEverywhere(s.Name) {
		out.Publishers = lists.Map(p.ListedHosts(), func(h *survey.Facts) string { return h.ID })
	}

	return out
}

// listSurplus returns the IDs of the containers that Compose removes because a service is scaled down.
func (p *planner) listSurplus(s types.ServiceConfig) (ids []string) {
	for _, h := range p.ListedHosts() {
		running := survey.SelectRunning(h.ContainersOf(p.project, s.Name))

		for _, c := range running {
			if number, _ := strconv.Atoi(c.Labels[project.LabelNumber]); min(number, len(running)) > s.GetScale() {
				ids = append(ids, c.ID)
			}
		}
	}

	return ids
}

// listPublishedTCP returns the TCP ports among ports, up to the limit for one hold.
func listPublishedTCP(ports []project.HostPort) (out []netip.AddrPort) {
	for _, port := range ports {
		address, err := netip.ParseAddr(port.Address)
		if err != nil {
			address = netip.IPv4Unspecified()
		}
		if port.Protocol == "tcp" && len(out) < cnm.MaxHeldPorts {
			out = append(out, netip.AddrPortFrom(address, uint16(port.Port))) //nolint:gosec // Compose has checked the range
		}
	}

	return out
}

// noteHolds notes the project's containers for whose successors new connections wait.
func (p *planner) noteHolds() {
	var names []string
	for _, n := range p.Cluster.Networks {
		for _, hold := range n.Holds {
			if hold.Project == p.project.Name {
				lists.AddOnce(&names, hold.Container)
			}
		}
	}

	for _, name := range names {
		p.Note("a command is replacing container %q: a hold makes new connections wait until its successor is ready", name)
	}
}
