package diag

import (
	"context"
	"fmt"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/dns/resolver"
)

const (
	killSwitch    = "its own firewall or VPN route stops DNS queries, and the host sends none in its place"
	fixKillSwitch = "start it with a name server that it can reach, such as its VPN's: dnet run --dns ADDRESS"
)

// mayAskUpstream reports whether the host forwards the sending container's DNS queries to upstream servers. The host
// refuses if the container's own firewall or VPN would block such queries.
func (w *walk) mayAskUpstream(name string) bool {
	switch w.detention(w.container.ID) {
	case resolver.Detained:
		w.drop(w.place(), fmt.Sprintf("no container on its networks is named %q, and %s: unless the name is cached, the answer is SERVFAIL", name, killSwitch), "", fixKillSwitch)
		return false
	case resolver.PartlyDetained:
		w.step(w.place(), killSwitch+": external names resolve only if it reaches a name server itself", "", "")
	}
	return true
}

// detainedContainers returns a finding for each container whose own firewall or VPN blocks DNS queries. The host does
// not forward such a container's queries. The finding is a warning if any of the container's queries has failed.
// Otherwise it is only informational, because a container with a VPN often has its own resolver.
func (x *examination) detainedContainers(ctx context.Context, e engine.Inside) (out []complaint) {
	for _, sb := range x.records.Sandboxes {
		detention, say := e.Naming.Detention(ctx, sb.ID), inform
		if detention == resolver.NotDetained {
			continue
		}
		if e.ResolverStatistics(sb.ID).Failed > 0 {
			say = warn
		}
		result := "external names get SERVFAIL"
		if detention == resolver.PartlyDetained {
			result = "external names resolve only if it reaches a name server itself"
		}
		out = append(out, say(fixKillSwitch, "container %q: %s: %s", sb.Called(), killSwitch, result))
	}
	return out
}
