package dns

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/dns/resolver"
)

// This file keeps apart the Compose projects that use the same name on a container's networks; see [cnm.NameClaim]. The
// container's own project answers first, whatever the order of the networks, and even while its service is stopped.

// projectNames answers one container's queries for the names that projects have claimed.
type projectNames struct {
	f      *Feature
	scope  *dnsScope
	report *dockerReport
	// networks are in the order in which they are searched.
	networks []claimedNetwork
}

// claimedNetwork is one of a container's networks. Its claims and directory are empty if Docker resolves its names.
type claimedNetwork struct {
	layer
	claims    cnm.NameClaims
	directory cnm.Directory
	// domains has dnet's and Docker's name for the network.
	domains []string
}

func (f *Feature) projectNamesOf(s *dnsScope, report *dockerReport) projectNames {
	v := f.Core.View()
	p := projectNames{f: f, scope: s, report: report}

	hasClaims := func(n *networkNames) bool { return v.Network(n.id) != nil && len(v.Network(n.id).NameClaims) > 0 }
	if !slices.ContainsFunc(s.networks, hasClaims) {
		return p
	}

	for _, l := range s.layers(report) {
		network := claimedNetwork{layer: l}
		if l.ours != nil {
			network.directory = cnm.DirectoryOf(v, l.ours.id)
			if n := v.Network(l.ours.id); n != nil {
				network.claims = n.NameClaims
				network.domains = slices.Compact([]string{n.Name, cmp.Or(s.reported(report, l).Network, n.Name)})
			}
		}
		p.networks = append(p.networks, network)
	}
	return p
}

// listClaimed returns the names that any project has claimed on the container's networks.
func (p projectNames) listClaimed() (names []string) {
	for _, n := range p.networks {
		for _, claim := range n.claims {
			names = append(names, claim.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// isForeign reports whether a name could lead the container outside its project.
func (p projectNames) isForeign(name string) bool {
	isOther := func(project string) bool { return project != p.scope.project }

	for _, n := range p.networks {
		if slices.ContainsFunc(n.claims.Of(name).Projects, isOther) {
			return true
		}
		for container := range n.directory.ContainersCalled(name) {
			if isOther(container.Project) {
				return true
			}
		}
	}
	return false
}

// findOwn returns the name under which a network has the project's own service or alias of a name, or "" if it has none.
func (p projectNames) findOwn(n claimedNetwork, name string) string {
	project := p.scope.project

	if n.ours == nil {
		isOwn := func(member cnm.Named) bool {
			return member.Project == project && slices.ContainsFunc(member.Names, func(own string) bool { return strings.EqualFold(own, name) })
		}
		if slices.ContainsFunc(p.report.members[n.docker], isOwn) {
			return name
		}
		return ""
	}

	public := n.claims.NameFor(project, name)
	if n.claims.Of(name).Has(project) {
		return public
	}
	for _, candidate := range []string{name, public} {
		for container := range n.directory.ContainersCalled(candidate) {
			if container.Project == project {
				return candidate
			}
		}
	}
	return ""
}

// ownAnswer is the answer that a container's own project has for one query.
type ownAnswer struct {
	resolver.Record
	// exists is true if the project has the name, whether or not a container runs.
	exists bool
	// networks has the networks on which the name has addresses.
	networks []match
}

// listOwnAnswers returns the project's answers for the names that others have too.
func (p projectNames) listOwnAnswers() (answers []ownAnswer) {
	if p.scope.project == "" {
		return nil
	}

	for _, name := range p.listClaimed() {
		if !p.isForeign(name) {
			continue
		}

		for _, prefix := range []string{"", allMembers} {
			answers = append(answers, p.answer(prefix, name, "", p.networks))
			for i, n := range p.networks {
				for _, domain := range n.domains {
					answers = append(answers, p.answer(prefix, name, "."+domain, p.networks[i:i+1]))
				}
			}
		}
	}
	return slices.DeleteFunc(answers, func(a ownAnswer) bool { return !a.exists })
}

// answer looks up one spelling of a name in the project's containers on some networks. As elsewhere, the first network that has
// addresses of an IP family answers for that family, and the VIP of a service without backends is the last resort.
func (p projectNames) answer(prefix, name, suffix string, networks []claimedNetwork) ownAnswer {
	out := ownAnswer{Record: resolver.Record{Name: prefix + name + suffix}}

	var idle []match
	for _, n := range networks {
		own := p.findOwn(n, name)
		if own == "" {
			continue
		}
		out.exists = true

		if n.ours != nil && len(out.networks) == 0 {
			_, out.Ordered = resolver.NewView(nil, p.f.ownServices(p.scope, n.ours)).Lookup(prefix + own)
		}
		found, _ := resolver.NewView(nil, p.f.namesIn(p.scope, n.layer, p.report, false)...).Lookup(prefix + own)
		if found = p.withoutStrangers(n, found); len(found) > 0 {
			out.networks = append(out.networks, match{layer: n.layer, addresses: found})
		} else if found, _ := resolver.NewView(nil, p.scope.idleNames(p.report, n.layer)).Lookup(prefix + own); len(found) > 0 {
			idle = append(idle, match{layer: n.layer, addresses: found})
		}
	}
	if len(out.networks) == 0 {
		out.networks = idle
	}

	for _, n := range out.networks {
		earlier := out.Addrs
		for _, address := range n.addresses {
			if !slices.ContainsFunc(earlier, func(a netip.Addr) bool { return a.Is4() == address.Is4() }) {
				out.Addrs = append(out.Addrs, address)
			}
		}
	}
	return out
}

// withoutStrangers returns the addresses that do not belong to a container outside the project, such as a plain one that has the
// name as an alias.
func (p projectNames) withoutStrangers(n claimedNetwork, addresses []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(addresses), func(address netip.Addr) bool {
		holders := slices.Collect(n.directory.At(address))
		isOwn := func(holder *cnm.Named) bool {
			return holder.Service || holder.Starting || holder.Project == p.scope.project
		}
		return len(holders) > 0 && !slices.ContainsFunc(holders, isOwn)
	})
}

// ownTable returns the table that is searched before the container's networks, or nil.
func (p projectNames) ownTable() *resolver.Names {
	var records []resolver.Record
	for _, answer := range p.listOwnAnswers() {
		records = append(records, answer.Record)
	}
	return finalTable(records, false)
}

// listShared returns all spellings of the names that several projects have on one of the container's networks.
func (p projectNames) listShared() (records []resolver.Record) {
	for _, n := range p.networks {
		for _, claim := range n.claims {
			if len(claim.Projects) < 2 {
				continue
			}

			records = append(records, resolver.Record{Name: claim.Name})
			for _, domain := range n.domains {
				records = append(records, resolver.Record{Name: claim.Name + "." + domain})
			}
		}
	}
	return records
}

// blankTable returns the table that is searched last, or nil. It has the shared names without addresses. Otherwise a query for
// a stopped owner would be forwarded to Docker's server, which answers with a namesake.
func (p projectNames) blankTable() *resolver.Names { return finalTable(p.listShared(), false) }

// listUndecided returns the names whose answers depend on a Docker container's project, while Docker has not reported that yet.
func (p projectNames) listUndecided() (names []string) {
	if p.scope.project != "" || p.scope.namespace == "" || !slices.ContainsFunc(p.scope.endpoints, isPending) {
		return nil
	}

	for _, name := range p.listClaimed() {
		var projects []string
		for _, n := range p.networks {
			projects = append(projects, n.claims.Of(name).Projects...)
		}
		if len(slices.Compact(projects)) > 1 {
			names = append(names, name)
		}
	}
	return names
}

// undecidedTable hides the undecided names, so that queries for them are postponed. It is nil if there are none.
func (p projectNames) undecidedTable() *resolver.Names {
	var records []resolver.Record
	for _, name := range p.listUndecided() {
		records = append(records, resolver.Record{Name: name})
	}
	return finalTable(records, true)
}

// finalTable returns a table of some records, or nil if there are none; see [resolver.Names.Final].
func finalTable(records []resolver.Record, delegated bool) *resolver.Names {
	if len(records) == 0 {
		return nil
	}
	return resolver.NewNames(records, nil, nil).Final(delegated)
}

// findOwnAnswer returns the answer of the container's own project to a query, if that takes the place of the usual answer.
func (p projectNames) findOwnAnswer(query string) (ownAnswer, bool) {
	for _, answer := range p.listOwnAnswers() {
		if strings.EqualFold(answer.Name, strings.TrimSuffix(query, ".")) {
			return answer, true
		}
	}
	return ownAnswer{}, false
}
