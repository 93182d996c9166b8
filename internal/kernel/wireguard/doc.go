// Package wireguard gives links of kind WireGuard their keys and peers, whether the kernel carries their packets
// or a program does. It is empty on other systems than Linux, where its library may need cgo.
package wireguard
