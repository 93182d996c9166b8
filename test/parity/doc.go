// Package parity runs the same commands on Docker's own bridge on one host and on an overlay network across two hosts, and
// compares what containers and outside clients then see. It has tests only.
//
// A test probes names, addresses and published ports from each container, the hosts and the outside. Each setup yields a
// list of facts, such as "far resolves app to app@net", and the two lists must become equal within 15 s.
//
// TestTable, the step runtimes/parity of "make long", has a row for each Docker network setting. A row names a fact that proves
// that the setting took effect on Docker's bridge. If the row says that dnet refuses the setting or behaves differently, the
// test checks that too. "-run TestTable/run-link" runs only the matching rows. "make test" fails if Compose's schema or a
// --help has an entry that is neither a row nor in testdata/unrelated.txt, if a flag of dockerd is neither there nor in
// docs/runtimes/dockerd-settings.md, or if docs/runtimes/docker-differences.md is out of date.
//
// TestSequences, which "make search" runs, starts a project of four services, and takes eight random steps: six commands
// and two outages. An outage is a restart or crash of dnet, a stop of Docker, a reboot or a power cut, on one host or both.
// When only one cluster host goes down, the test stops the same containers on the host without dnet. "-args -length 20"
// runs a longer sequence.
package parity
