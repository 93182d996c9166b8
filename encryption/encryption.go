// Package encryption adds support for encrypted overlay networks. Import it for its side effect:
//
//	import _ "github.com/docker/libnetwork/encryption"
//
// With the import, [github.com/docker/libnetwork/engine.Engine.EnsureNetwork] encrypts each new overlay network. In the legacy
// API, a network also needs the driver option "encrypted".
//
// On a kernel without WireGuard, the dnet-wireguard executable must also be installed, next to the importing program or
// in PATH.
package encryption
