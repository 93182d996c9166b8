// Package networkdb is a database that the nodes of a cluster replicate by gossip, without a server.
//
// Nodes join networks, and each network has tables. An entry has a key, a value and an owner, the only node that may
// change it. Every node that has joined a network holds all its entries. The copies are eventually consistent, even if
// messages are lost, delayed or duplicated.
//
// # Visibility
//
// A node stores each version of an entry whose Lamport time is newer than its current one. An entry is visible to
// [NetworkDB.GetEntry], [NetworkDB.WalkTable] and [NetworkDB.Watch] if it is not deleted, its owner is an active
// cluster member, and its owner is attached to the network. A failed node's entries are therefore hidden until it
// recovers. If several nodes own entries with the same key, the newest is visible.
//
// # Replication
//
//   - Local changes and newly received events are batched into packets and sent at once to a few random nodes. A node
//     retransmits an event less often if it also receives it from others.
//   - Every second a node compares checksums with a random node. If they differ, the two work out which entries either
//     lacks and send only those. This is a digest exchange: see message.Digest.
//   - A bulk sync exchanges all entries over a stream. It runs on joining a network, and every 30 seconds with a random
//     node that does not support digests.
//   - Attachments, which record the networks that each node has joined, travel by memberlist's broadcasts and push-pull
//     exchanges.
//   - A node refutes wrong events in its own name, such as an entry or attachment from before a restart, by announcing
//     the true state with a newer time.
//
// Docker's networking library implements all of this except digests and refutation, and a cluster may mix nodes of
// both.
//
// # Locks
//
// [NetworkDB] has one lock, which guards its state. It is never held while sending, or while calling a memberlist
// function that takes a lock. Each watcher has its own lock, which is taken last.
package networkdb
