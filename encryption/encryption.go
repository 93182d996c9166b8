// Package encryption adds support for encrypted overlay networks. Import it for its side effect:
//
//	import _ "github.com/docker/libnetwork/encryption"
//
// On a kernel without WireGuard, the dnet-wireguard executable must also be installed, next to the importing program or
// in PATH.
package encryption
