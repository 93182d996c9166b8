// Package wireguard configures the keys and peers of WireGuard links, both in-kernel and userspace. The package is empty
// on systems other than Linux, because the WireGuard control library may need cgo on those systems.
package wireguard
