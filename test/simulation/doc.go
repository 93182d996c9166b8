// Package simulation runs seeded histories of whole clusters on the rig: containers, networks, services, floating addresses and
// policies come and go while hosts fail, restart, join and are removed, a disk fills up, and the store lags, loses quorum and is
// restored. In some seeds, the round trip between two hosts takes up to 300 ms.
//
// A history has 3 to 30 hosts, whose watches lag by different amounts. Half of the histories have
// floating addresses, a third a full disk, and a quarter distant hosts. "make test" runs 80 seeds.
//
// Whenever a kernel has changed, it checks that no address or name has two holders, and that no policy, VIP or DNS name gives a
// container the rights of an earlier holder of its address, also if the address has returned behind a fence. A reachable container must have every policy that was confirmed before
// it started, and a declared service must last until it is deleted. No packet may pass that the policies forbid for its real sender,
// even if a restore has given its address to a second container, or the receiver's host has left the cluster.
//
// Hosts that reach each other must have one holder of each floating
// address within the manual's times. A routed address's command fails, hangs or takes effect late, and must never start
// without quorum; the route must end at the live holder. Distance, or another host's full disk, must make no operation fail. Nor must the
// fault of one host make a start fail on another. Once the faults end, the hosts must agree with the simulation's own list of
// containers, and each kernel must equal a fresh start from the same records.
//
// Where the manual promises no outcome for a start, any is excused. A run prints the share of starts that it judges, and fails below half.
//
// A seed fixes the events. It does not fix the order of goroutines or the random IDs, so a failure may need several runs:
//
//	LIBNETWORK_SEEDS=1234 go test ./test/simulation -run Seeds -count 20
//
// With -shrink, a failing seed is reduced to the events that it needs.
package simulation
