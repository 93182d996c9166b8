package diag

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

// acceptMarkFix makes Docker's nftables back end accept published services.
const acceptMarkFix = "dnet setup docker --restart # sets bridge-accept-fwmark to " + netstate.ServiceMarkText

// dockerDropsServices returns the bridge that leads to an address, if Docker's nftables rules drop published services there.
func (s *scene) dockerDropsServices(address netip.Addr) (bridge string, drops bool) {
	way, _ := s.machine.Host.Way(address)
	return way.Link, slices.Contains(s.machine.MarkRefused, survey.Bridge{Name: way.Link, IPv6: address.Is6()})
}

// checkDockerMark reports Docker backends that published services cannot reach.
func (x *examination) checkDockerMark() []complaint {
	for _, ep := range x.records.Endpoints {
		sb := x.sandboxes[ep.SandboxID]
		if sb == nil || len(ep.MemberOf()) == 0 {
			continue
		}
		for _, address := range sb.Runtime.Uplink.Addresses() {
			if bridge, drops := x.dockerDropsServices(address); drops {
				return []complaint{warn(acceptMarkFix, "Docker's nftables rules drop connections to published services on bridge %q, "+
					"such as those for container %q: its option bridge-accept-fwmark does not accept dnet's mark", bridge, sb.Called())}
			}
		}
	}
	return nil
}

// passesDocker reports whether Docker's nftables rules let a connection to a published service reach its backend.
func (w *walk) passesDocker() bool {
	bridge, drops := w.dockerDropsServices(w.destination)
	if drops {
		w.drop(placeHost, fmt.Sprintf("Docker's nftables rules for bridge %q drop it: its option bridge-accept-fwmark does not accept dnet's mark", bridge), "", acceptMarkFix)
	}
	return !drops
}

// needsHairpin reports whether a Docker container's connection returns to its own bridge, where replies would miss the reverse
// translation. With br_netfilter they get it, unless the backend is the sender itself.
func (w *walk) needsHairpin(bridge string) bool {
	if w.container == nil || w.in != bridge || w.container.Runtime.Uplink.Gateway == "" {
		return false
	}
	key := map[bool]string{false: keyBridged4, true: keyBridged6}[w.destination.Is6()]
	return w.machine.Sysctls[key] != "1" || slices.Contains(w.container.Runtime.Uplink.Addresses(), w.destination)
}

// acceptedBesideDocker reports whether the daemon itself adds accepts for its links to a chain, because its policy is Docker's.
func acceptedBesideDocker(c survey.Chain) bool {
	return c.Name == "FORWARD" && c.Beside("DOCKER-USER") && c.Beside("DOCKER") && !c.Beside("ufw-before-forward") && !c.Beside("ufw6-before-forward")
}
