// Package setting decides what dnet does with the settings in other tools' files: CNI lists, podman networks and Compose
// projects. All their readers use it, so that one rule holds: a known setting is refused only if ignoring it would
// change who reaches whom. Any other is translated, or ignored with a note. Unknown keys are left to the reader.
package setting

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/docker/libnetwork/internal/util/subnets"
)

// Names of the built-in drivers.
const (
	bridge  = "bridge"
	overlay = "overlay"
	macvlan = "macvlan"
	ipvlan  = "ipvlan"
)

// Names of dnet's driver options.
const (
	optMTU         = "com.docker.network.driver.mtu"
	optICC         = "com.docker.network.bridge.enable_icc"
	optMasquerade  = "com.docker.network.bridge.enable_ip_masquerade"
	optSourceCheck = "com.docker.network.bridge.source_check"
)

// Verdict says how dnet treats a setting. The zero Verdict means that dnet already behaves as the setting asks.
type Verdict struct {
	// Option and Value are the driver option that has the setting's effect. Option is empty if there is none.
	Option, Value string
	// Ignored is the reason why the setting is taken without effect. The reader must show it to the user.
	Ignored string
	// Refused is the reason why the network cannot be created as described, and what to do instead.
	Refused string
}

func notFor(driver string) Verdict {
	return Verdict{Ignored: "it does not apply to " + driver + " networks"}
}

const noVLANs = "a bridge network has no VLANs; use the macvlan driver on a parent such as eth0.10"

// OnLAN reports whether a driver puts containers directly on the segment of a host interface. Such containers are reached
// at their own addresses, and have no published ports.
func OnLAN(driver string) bool { return driver == macvlan || driver == ipvlan }

// OnLink reports whether a network with these driver options has no gateway, because all destinations are on-link.
func OnLink(options map[string]string) bool { return strings.HasPrefix(options["ipvlan_mode"], "l3") }

// Range converts the address range from start to end, either of which may be empty, to the prefix that dnet allocates
// from. The prefix is zero if the range is the whole pool. A range that is no prefix is narrowed, because the addresses
// around it may be other machines'. The note then says so.
//
// podman writes 10.0.0.128/25 as a range that starts at 10.0.0.129. If ofPodman is true, that form counts as the prefix.
func Range(pool netip.Prefix, start, end string, ofPodman bool) (part netip.Prefix, note string, _ error) {
	first, last, err := subnets.Bounds(pool, start, end)
	if err != nil || !pool.Contains(first) || !pool.Contains(last) || last.Less(first) {
		return part, "", fmt.Errorf("address range from %s to %s: is not in %s", start, end, pool)
	}
	part, exact := subnets.Covering(first, last, pool)
	if !exact && ofPodman && first != pool.Addr() {
		part, exact = subnets.Covering(first.Prev(), last, pool)
	}
	if !exact {
		part = subnets.Inside(first, last)
		note = fmt.Sprintf("addresses are allocated from %s, because the range from %s to %s is not a subnet", part, first, last)
	}
	if part == pool {
		return netip.Prefix{}, note, nil
	}
	return part, note, nil
}
