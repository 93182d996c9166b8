// Package bridge tests bridge networks, published ports and the firewall with packets.
package bridge
