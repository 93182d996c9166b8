package netstate

import (
	"net/netip"
	"time"
)

// Holds is the firewall table that makes new TCP connections to a namespace's own ports wait. The zero value removes the table.
type Holds struct {
	Ports []HeldPort
}

// HeldPort is a TCP port that refuses no connection: if nothing listens, the SYN stays unanswered, and the client sends it again.
// In a container, the container's own connections are exempt.
type HeldPort struct {
	// Address has an unspecified IP address if the port is held at all addresses.
	Address netip.AddrPort
	// Closed makes connections wait even if something listens, or if DNAT would forward them.
	Closed bool
	// Until is when the kernel stops applying the entry, even if nobody removes it.
	Until time.Time
}

func (Holds) object() {}
func (Holds) table()  {}

// String returns a short description of the table, for messages. The text also identifies the table in its namespace.
func (Holds) String() string { return "the rules for containers that are being replaced" }

// HeldBackends returns the list of backends that makes a VIP drop new connections, so that their clients try again.
func HeldBackends(vip netip.Addr) []netip.Addr { return []netip.Addr{Unspecified(vip)} }

// AreHeld reports whether a VIP's backends are the result of [HeldBackends].
func AreHeld(backends []netip.Addr) bool { return len(backends) == 1 && backends[0].IsUnspecified() }

// Unspecified returns the unspecified address of an address's family.
func Unspecified(like netip.Addr) netip.Addr {
	if like.Is4() {
		return netip.IPv4Unspecified()
	}
	return netip.IPv6Unspecified()
}
