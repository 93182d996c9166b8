// Package scenario runs generated scenarios on real daemons in scratch hosts. After each step it compares the packets, the
// reference model and "dnet why". It has tests only.
//
// These scenarios find faults that only combinations show. A seed determines:
//
//   - one to four hosts, each with or without br_netfilter, the fast path, flowcache (-flowcache gives it to all), iptables,
//     strict rp_filter and "FORWARD DROP" (it then runs what "dnet doctor" advises);
//   - NAT, blocked UDP, narrow paths, VPNs and host access (seeds 201 to 230), Docker and podman (231 to 240, then every
//     third), egress policies (above 240), and disks (above 270);
//   - at least two bridge networks, overlay networks, services, policies and containers, created by commands or by "dnet
//     apply"; odd seeds publish port ranges, and seeds 2, 6, 10, ... give most overlay networks one_interface;
//   - further commands and events: connect, disconnect, remove, restart, "kill -9", reboot, power loss, partition, a stopped
//     daemon, a flushed ruleset.
//
// With disks, each daemon has its own ext4 file system. One of them hangs while the other hosts carry on, and a power loss
// drops what was not synced.
//
// Each host is a real daemon in its own namespaces. After every step, the test sends 40 probes, spread evenly over the kinds
// of path between containers, hosts and two outside clients. The probes use TCP, new and long-lived UDP sockets, large
// payloads and DNS, over IPv4 and IPv6. Their results must match test/scenario/model, a model that is written from the
// manual and imports no product code.
//
// The test also checks the diagnostic commands. After each step, it runs "dnet why" for two of the probes, and the answers
// must match the model. It gives "why" names rather than addresses where possible, and lets it open real TCP connections.
// After the first steps, one server briefly hangs, dies or refuses connections, and "why" must report the same failure that
// a real client sees. At the end, "repair --dry-run" and "doctor" must report no fault.
//
// Names are resolved as libc does, through the container's "hosts" and resolv.conf, and the probe then connects to the first
// answer. It asks for bare names, NAME.NETWORK, tasks. names, aliases and the container's own host name. Names on other
// networks, on the gateway network and of removed containers must not resolve, and a timeout does not count as that. Network
// names sort on both sides of bridge and docker_gwbridge.
//
// Allowed traffic must start to flow within 30 seconds. Traffic that is forbidden both before and after a step must never
// arrive, and the test sends some during the step to check that. In the long form, connections to a disconnected backend
// must be reset, and all other connections must survive. The model includes the two cases in which enforcement lags. With
// -v, the test reports how long traffic was unfiltered after a flush of the firewall.
//
// Some scenarios are fixed, instead of generated:
//
//   - One stops and recreates Docker and podman backends. The other backends must answer from the moment of the stop, and
//     the recreated containers must keep their addresses.
//   - One ends backends while dockerd hangs, after containerd's shims, dockerd or conmon were killed, and while the daemon is
//     down. They must lose their connections and names.
//   - One publishes a Docker backend that listens only at its own address, beside a container with the same alias. It adds a
//     policy, a crash and a loss of quorum.
//   - Two move floating addresses, one on a LAN and one through a router's API. They run behind ufw and a policy, across
//     reboots, and without quorum.
//   - One resolves a Docker backend by DNS round robin, and holds a waiting connection to it through a crash and a loss of
//     quorum, until the container ends.
//   - One has a client that resolves each name only once. A seed orders restarts, stops, absent hosts and power
//     cuts with staggered boots. The client must reach the reserved VIP again, and also the single container unless that has
//     started without quorum.
//   - Four scenarios upgrade hosts from the previous release. They take the old binaries from the directory in
//     LIBNETWORK_PREVIOUS_PROGRAMS, which "make long" sets.
//
// To run them:
//
//	sudo go test ./test/scenario                                   # one fixed seed and three written scenarios
//	sudo LIBNETWORK_LONG=1 go test ./test/scenario                 # all fixed seeds and written scenarios
//	sudo LIBNETWORK_SEEDS=7 go test ./test/scenario -run 'Generated$' -args -inspect 'dnet doctor'
//
// A failure prints the rules, conntrack entries, neighbours, protocol counters and WireGuard peers of each host and container. Then
// come the commands, the daemons' warnings and every failed probe, which says whether a server received it. Last is the shortest
// list of commands found within -shrink. Shrinking removes whole steps, because each attempt boots a cluster.
//
// To add a kind of step, add it to model/step.go and model/generate.go, its effect to model/expect.go, and its command or event to
// the test. A test says when the fixed seeds no longer cover every kind. Keep the reproduction of a fixed fault in
// written_linux_test.go.
package scenario
