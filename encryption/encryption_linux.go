package encryption

import (
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/wireguard"
	"github.com/docker/libnetwork/internal/registry"
)

func init() {
	registry.AddEncryption(func(inside func(func() error) error) kernel.WireGuard { return wireguard.New(inside) })
}
