// Package dhcp registers the IPAM driver "dhcp", which leases container addresses from a LAN's DHCP server. Import it
// for its side effect:
//
//	import _ "github.com/docker/libnetwork/dhcp"
//
// See docs/reference/drivers/macvlan.md for its use.
package dhcp

import (
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/ipams/dhcp"
	"github.com/docker/libnetwork/internal/registry"
)

func init() {
	registry.AddDHCP(func(sockets cnm.ClientSockets) cnm.Lender { return dhcp.New(sockets) })
}
