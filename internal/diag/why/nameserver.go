package why

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/dns/resolver"
)

// reachesUpstream queries the servers that resolve outside names for the sender: the servers in its own resolv.conf, the servers set with --dns,
// or else the host's. It returns false if they are silent, and the host is found to drop the queries.
func (w *walk) reachesUpstream(ctx context.Context, servers []netip.Addr) bool {
	e, from := w.options.Engine.Inside(), w.container.NamespacePath()
	if w.SharedOnly || from == "" || cnm.EgressOf(e.View(), w.container).Selected() {
		return true
	}
	if servers == nil {
		servers = w.ChosenServers(e, w.container)
	}
	own := servers
	if len(own) == 0 {
		from = e.HostNamespace()
		servers, _ = w.options.NameServers() // doctor reports the error
	}
	if len(servers) == 0 || slices.ContainsFunc(diag.QueryServers(ctx, from, servers...), diag.Query.Answered) {
		return true
	}
	if found := BlockedServers(w.Scene, w.options, w.container, own); found.What != "" {
		w.drop(w.place(), found.What, "", found.Fix)
		return false
	}
	w.step(w.place(), fmt.Sprintf("its upstream name server %s does not answer a test query, so only cached outside names can resolve", servers[0].WithZone("")), "", "")
	return true
}

// mayAskUpstream reports whether the host forwards the sending container's DNS queries to upstream servers. The host
// refuses if the container's own firewall or VPN would block such queries.
func (w *walk) mayAskUpstream(name string) bool {
	switch w.detention(w.container.ID) {
	case resolver.Detained:
		w.drop(w.place(), fmt.Sprintf("no container on its networks is named %q, and %s: unless the name is cached, the answer is SERVFAIL", name, diag.KillSwitch), "", diag.FixKillSwitch)
		return false
	case resolver.PartlyDetained:
		w.step(w.place(), diag.KillSwitch+": external names resolve only if it reaches a name server itself", "", "")
	}
	return true
}
