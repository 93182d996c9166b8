// Package discovery finds the nodes of a cluster, either from a fixed list or from a store in which each node registers
// and renews a heartbeat.
//
// The nodes' clocks are never compared. A watcher considers a node gone when its heartbeat has not changed for its time
// to live (TTL), by the watcher's own clock. No node expires during a store outage, and each gets a full TTL
// afterwards. So a dead node stays listed for somewhat more than one TTL, even in a watch that starts after its death.
package discovery
