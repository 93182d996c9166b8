package dns

import (
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

// A service that labels declare is created only after Docker has reported its first backend. Until then its name is a
// plain alias, which resolves to that backend. Programs such as nginx keep their first answer, so this file makes a
// starting container wait for the VIP instead.

// awaitRecords waits until the containers that Docker has reported on the sandbox's networks have their names and
// services, for at most orderWait.
func (b *sandboxDNS) awaitRecords(stopped <-chan struct{}) {
	timeout := time.After(orderWait)
	report := b.f.docker.Load() // containers that start later must not prolong the wait

	for {
		nextChange := *b.f.followed.Load()
		if !lagsBehind(b.f.Core.View(), b.id, report) {
			break
		}

		select {
		case <-nextChange:
		case <-timeout:
			return
		case <-stopped:
			return
		}
	}

	// A change's records become visible just before Follow updates the names, so the names may still be stale.
	for _, ep := range b.f.Core.View().Members(b.id) {
		b.f.refreshNames(ep.NetworkID)
	}
}

// lagsBehind reports whether a reported container on one of a sandbox's networks still lacks its names or its service.
func lagsBehind(v *cnm.View, sandboxID string, report *dockerReport) bool {
	for _, own := range v.Members(sandboxID) {
		for _, ep := range v.EndpointsOf(own.NetworkID) {
			sb := v.Sandbox(ep.SandboxID)
			// Do not wait for a container whose labels could not be applied (Problem): it may never get its service.
			if sb == nil || sb.Runtime.Problem != "" || !report.covers(sb.NamespacePath()) {
				continue
			}
			if isPending(ep) || awaitsService(v, ep, sb) {
				return true
			}
		}
	}
	return false
}

// isPending reports whether the labels of an endpoint's container are still being fetched from its runtime.
func isPending(ep *cnm.Endpoint) bool { return ep.Labels[cnm.LabelRuntimeLabels] == cnm.LabelsPending }

// awaitsService reports whether an endpoint has a name for which its container's label is about to create a service.
func awaitsService(v *cnm.View, ep *cnm.Endpoint, sb *cnm.Sandbox) bool {
	n := v.Network(ep.NetworkID)
	if n == nil {
		return false
	}
	if c := v.Cluster(); n.Scope == cnm.Global && c != nil && c.Outage != "" { // creating a service needs quorum
		return false
	}

	name := strings.TrimSuffix(sb.Runtime.Labels[cnm.LabelService], "."+n.Name)
	service := n.NameClaims.NameFor(cnm.ProjectOf(sb.Runtime.Labels), name)
	return slices.Contains(ep.MemberOf(), name) && !cnm.DirectoryOf(v, n.ID).IsService(service)
}

// postponedNames returns the names of the services that will be created once Docker's API answers after a boot. That
// can take longer than a query may wait, so the server drops queries for these names, and the client repeats them. The same goes
// for the names whose answers depend on the container's project, until that is known.
func (b *sandboxDNS) postponedNames() []string {
	report := b.f.docker.Load()
	scope := b.surroundings.Load()
	if scope == nil {
		return nil
	}

	var names []string
	if slices.ContainsFunc(scope.endpoints, isPending) {
		names = b.f.projectNamesOf(scope, report).listUndecided()
	}
	if !report.provisional { // a provisional report comes from Docker's files, not from its API
		return names
	}

	v := b.f.Core.View()
	for _, n := range scope.networks {
		if !slices.ContainsFunc(v.EndpointsOf(n.id), isPending) { // all labels are known, so no more services will come
			continue
		}

		network := scope.reported(report, layer{ours: n}).Network // Docker's name for n
		for _, name := range report.services[network] {
			if !cnm.DirectoryOf(v, n.id).IsService(name) {
				names = append(names, strings.ToLower(name), strings.ToLower(name+"."+network))
			}
		}
	}
	return names
}
