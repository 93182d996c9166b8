// Package wireguard configures the keys and peers of WireGuard links, both in-kernel and userspace. It is empty on
// systems other than Linux, where its library may need cgo.
package wireguard
