// Package dnet tests the program as a whole: a daemon that is built and started as users
// do, on a machine of its own, and a client beside it.
//
// TestListeners sends a table of requests to the TCP API, the web page, and the join, store, etcd peer and relay ports of
// real daemons. It sends each with no credential, a self-signed one, another cluster's, an expired one, a worker's, a
// removed host's and the valid ones. It fails if a host has a port open that the table lacks, and TestListenersInSource
// fails if code in a further directory opens one.
//
// machine.settle runs "dnet cluster wait". Prefer it to polling for a sign that a change has arrived, because a sign can
// come before the state. It needs every live host's daemon, and a test that something is usable at once must not call it.
package dnet
