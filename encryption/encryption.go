// Package encryption lets a program have overlay networks that are encrypted. Importing it is enough.
//
//	import _ "github.com/docker/libnetwork/encryption"
//
// On a kernel without WireGuard the program dnet-wireguard must be there too, beside the importing one or in PATH.
package encryption

import (
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/wireguard"
	"github.com/docker/libnetwork/internal/registry"
)

func init() {
	registry.AddEncryption(func(inside func(func() error) error) kernel.WireGuard { return wireguard.New(inside) })
}
