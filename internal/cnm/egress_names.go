package cnm

import (
	"slices"

	"github.com/docker/libnetwork/internal/netstate"
)

// Many sites can share one address, so an egress policy checks which site a connection asks for. This file says where.

// The ports of HTTP and HTTPS. UDP port 443 is that of HTTP/3.
const (
	PortHTTP  = 80
	PortHTTPS = 443
)

// IsWebPort reports whether a TCP port is that of HTTP or HTTPS.
func IsWebPort(port uint16) bool { return port == PortHTTP || port == PortHTTPS }

// NeedsNameCheck reports whether the destination allows connections whose TLS server name or HTTP host must be checked. Those
// are the connections to TCP ports 80 and 443 of a DNS name, and to all TCP ports of a name without ports. The name "*" allows
// every site, and so needs no check.
func (d Destination) NeedsNameCheck() bool {
	const tcp = uint8(netstate.TCP)
	namesSites := d.Name != "" && d.Name != "*" && !d.Lookup

	return namesSites && (d.Ports.Cover(tcp, PortHTTP) || d.Ports.Cover(tcp, PortHTTPS))
}

// NeedsNameCheck reports whether one of the allowed destinations needs the check; see [Destination.NeedsNameCheck]. The
// receiver may be nil.
func (e *Egress) NeedsNameCheck() bool {
	return e != nil && slices.ContainsFunc(e.Allow, Destination.NeedsNameCheck)
}
