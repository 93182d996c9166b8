// Package versioned implements cnm.Store on servers that support an atomic multi-key compare-and-swap, but not snapshot
// reads.
//
// Every commit writes one special entry, the head, and succeeds only if the head is unchanged since the commit's reads.
// So all commits are serialized, whichever keys they touch. The head lists the keys of the latest commits, so a process
// can cache the entries and reread only those that changed. It also lists the commits' IDs, so that the outcome of a
// commit whose response was lost can be determined.
package versioned
