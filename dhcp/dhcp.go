// Package dhcp lets a program have networks whose containers get their addresses from the DHCP server of a LAN. Importing it
// is enough.
//
//	import _ "github.com/docker/libnetwork/dhcp"
//
// The address manager is called "dhcp"; docs/guides/dhcp.md has its use.
package dhcp

import (
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/ipams/dhcp"
	"github.com/docker/libnetwork/internal/registry"
)

func init() {
	registry.AddDHCP(func(sockets cnm.ClientSockets) cnm.Lender { return dhcp.New(sockets) })
}
