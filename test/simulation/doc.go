// Package simulation runs seeded histories of whole clusters on the rig: containers, networks, services and policies come and go
// while hosts fail, restart, join and are removed, and the store lags, loses quorum and is restored.
//
// Whenever a kernel has changed, it checks that no address or name has two holders, and that no policy, VIP or DNS name gives a
// container the rights of an earlier holder of its address. Once the faults end, the hosts must agree with the simulation's own
// list of containers, and each kernel must equal a fresh start from the same records.
//
// A seed fixes the events. It does not fix the order of goroutines or the random IDs, so a failure may need several runs:
//
//	go test ./test/simulation -run Seeds -count 20 -args -seed 1234
//
// With -shrink, a failing seed is reduced to the events that it needs.
package simulation
