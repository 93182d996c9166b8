// Package discovery finds the nodes of a cluster: from a fixed list, or from a store in
// which each node registers and renews a heartbeat.
//
// Clocks of nodes are never compared. A watcher considers a node gone when its heartbeat
// has not changed for its time to live, measured by the watcher's clock. While the store
// does not answer no node is considered gone, and afterwards each has its full time to
// live again. So a node that died is listed up to one time to live too long, and a bit;
// also by a watch that begins later.
package discovery
