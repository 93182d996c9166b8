package attach

import (
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// accounts returns the firewall rules that count a container's connections, by source MAC address, against its
// connection limit. A bridge port without anti-spoofing rules gets no such rule, because its MAC address could be
// forged. The daemon's own sandboxes (ingress, host access and WireGuard peers) get none either, because they carry the
// connections of many clients.
func accounts(sb *cnm.Sandbox, parts []netstate.Part) (out []netstate.Part) {
	if sb.Ingress || sb.Access.Kind != "" {
		return nil
	}
	add := func(owner, bridge string, mac netstate.MAC) {
		count := netstate.Intent{Kind: netstate.Count, Link: bridge, MAC: mac, Account: netstate.AccountOf(sb.ID)}
		out = append(out, netstate.Part{Owner: owner, Intents: []netstate.Intent{count}})
	}
	var intents []netstate.Intent
	for _, part := range parts {
		intents = append(intents, part.Intents...)
	}
	for _, part := range parts {
		for _, port := range part.Links {
			i := slices.IndexFunc(intents, func(i netstate.Intent) bool { return i.Kind == netstate.Sender && i.Link == port.Name })
			if i >= 0 && part.Namespace == "" && port.Master != "" {
				add(part.Owner, port.Master, intents[i].MAC)
			}
		}
	}
	if mac := sb.Runtime.Uplink.MAC; len(out) > 0 && !mac.IsZero() {
		add(sb.Owner(), cnm.GatewayNetwork, mac)
	}
	return out
}
