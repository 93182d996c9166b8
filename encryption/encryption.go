// Package encryption lets a program have overlay networks that are encrypted. Importing it is enough.
//
//	import _ "github.com/docker/libnetwork/encryption"
//
// On a kernel without WireGuard the program dnet-wireguard must be there too, beside the importing one or in PATH.
package encryption
