// Package cnm defines the Container Network Model: the records of networks, endpoints and sandboxes, the error kinds,
// and the interfaces that network drivers, IPAM drivers and stores implement.
//
// The package performs no I/O. Records are the source of truth, and all kernel state is derived from them. A committed
// record is immutable; to change one, clone it, edit the clone and commit it.
package cnm
