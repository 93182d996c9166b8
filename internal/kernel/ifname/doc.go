// Package ifname reads and changes the name of an interface that Docker has moved into a container. It finds the
// interface by its alias, which names its owner and survives the move.
package ifname
