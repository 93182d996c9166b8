// Package rig runs whole clusters in one process, in virtual time. Each host is an engine with the product's own wiring, on a fake
// kernel. The hosts share a store in memory that can lose quorum, lag and be restored. With [RunDaemons] they also create, join,
// leave and recover their cluster.
//
// No packet is sent. Liveness probes, WireGuard handshakes and [Host.Reaches] follow the links, forwarding entries, peers and
// firewall intents that the fake kernels hold.
//
// Virtual time stops while a goroutine waits for a real socket, a process or a sync.Mutex. A test that hangs has usually found a
// mutex that is held across a request to the store: make it a keylock.Mutex.
package rig
