// Package scenario runs generated scenarios on real daemons in scratch hosts. After each step it compares the packets, the
// reference model and "dnet why". It has tests only; docs/internals/scenarios.md says how to run them.
//
// A failure prints the rules, conntrack entries, neighbours, protocol counters and WireGuard peers of each host and container. Then
// come the commands, the daemons' warnings and every failed probe, which says whether a server received it. Last is the shortest
// list of commands found within -shrink. Shrinking removes whole steps, because each attempt boots a cluster.
//
// To add a kind of step, add it to model/step.go and model/generate.go, its effect to model/expect.go, and its command or event to
// the test. A test says when the fixed seeds no longer cover every kind. Keep the reproduction of a fixed fault in
// written_linux_test.go.
package scenario
