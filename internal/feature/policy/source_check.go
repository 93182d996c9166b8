package policy

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/drivers/linkoption"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/netstate/firewall"
	"github.com/docker/libnetwork/internal/util/plaintext"
)

// This file keeps policies and containers without the source check apart on overlay networks, where only the sender's host can
// check a source. See docs/internals/decisions/0270-routing-containers.md.

// checkRemoteSources refuses a network's first policy if another host has a container there that may send from any address.
func checkRemoteSources(v *cnm.View, c *cnm.Change, p cnm.Pair[cnm.Network]) error {
	if c.LocalOnly || (p.Was != nil && len(p.Was.Policies) > 0) {
		return nil
	}

	for _, r := range cnm.RemotesOf(v, p.Is.ID).All() {
		if r.Unchecked {
			name := cmp.Or(cnm.RemoteName(r), cnm.ShortenID(r.Container))
			return cnm.ErrUnchecked(fmt.Sprintf("container %q on another host", plaintext.Sanitize(name)))
		}
	}
	return nil
}

// routersIn returns the IDs of the sandboxes for which a network's first or last policy changes [port.enforceSourceCheck].
func routersIn(v *cnm.View, p cnm.Pair[cnm.Network]) []string {
	if len(p.Was.Policies) > 0 && len(p.Is.Policies) > 0 {
		return nil
	}
	return slices.DeleteFunc(sandboxesIn(v, p.Is.ID), func(id string) bool { return !cnm.RoutesOnOverlay(v, id) })
}

func (p port) isUncheckedOnOverlay(v *cnm.View) bool {
	return cnm.IsUncheckedOnOverlay(v.Network(p.endpoint.NetworkID), p.endpoint)
}

// enforceSourceCheck returns the source check for a port that has opted out of it, on a container whose networks have policies.
// That happens if the policy's host did not know of the container, which may have started at the same time.
func (p port) enforceSourceCheck(v *cnm.View, sb *cnm.Sandbox) []netstate.Intent {
	if !p.isUncheckedOnOverlay(v) {
		return nil
	}

	checked := firewall.Port{Link: p.link, MAC: p.endpoint.MAC, Addresses: linkoption.Sources(p.endpoint)}
	for _, other := range v.Members(sb.ID) {
		if other.ID != p.endpoint.ID {
			checked.Addresses = append(checked.Addresses, cnm.Addresses(other)...)
		}
	}
	return checked.Intents()
}
