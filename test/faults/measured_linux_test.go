package faults

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// whySays checks that the output of dnet why on a host contains the given words.
func whySays(number int, question string, words ...string) action {
	return func(t *testing.T, s *site) {
		for _, want := range words {
			check(t, testhost.Await(findingLimit, "why to say "+want, func() error {
				out, err := s.hosts[number].Try("dnet why " + question)
				if err == nil && !strings.Contains(out, want) {
					err = errors.New(out)
				}
				return err
			}))
		}
	}
}

// restartDocker restarts host 1's Docker and its container.
func restartDocker(t *testing.T, s *site) {
	h := s.hosts[1]
	h.Run(t, "docker rm --force client")
	check(t, errors.Join(h.StopDocker(syscall.SIGTERM), h.StartDocker(), h.AwaitDocker()))
	h.startContainers(t)
}

// awaitRoute waits until a download by the route succeeds.
func awaitRoute(r route) action {
	return func(t *testing.T, s *site) {
		t.Helper()
		check(t, testhost.Await(limit, "an answer of "+r.to, func() error { return s.fetch(r) }))
	}
}

func useNameServer(address string) action {
	return on(1, "echo nameserver "+address+" >/etc/resolv.conf")
}

// wayOutFaults returns faults that keep the containers of host 1 from reaching the outside.
func wayOutFaults() []fault {
	const defaultRoute = "ip route replace default via " + testhost.Router
	return []fault{{
		name: "flushed-nat", cause: "A flush of the ruleset has removed Docker's NAT",
		do: inOrder(whySays(1, "client "+toOutside().to, ": leaves the host\n"), on(1, "nft flush ruleset")), undo: restartDocker,
		first: []finding{{1, "outbound", "without NAT"}}, lost: []route{toOutside().saying("without NAT")},
	}, {
		name: "dead-name-server", cause: "The upstream name server does not answer",
		do: on(0, "nft 'table inet gone { chain in { type filter hook input priority 0; th dport 53 drop; }; }'"), undo: on(0, "nft delete table inet gone"),
		first: []finding{{1, "resolv-conf", "192.0.2.254 does not answer"}}, lost: []route{{"client", "www.example.org:80", "192.0.2.254 does not answer"}},
	}, {
		name: "replaced-name-server", cause: "The host's name server was replaced, and a container on a Docker-managed network keeps the old one",
		do: inOrder(on(1, "docker network create -d dnet plain"), extra("--network plain"), useNameServer(internet),
			on(0, "nft 'table ip gone { chain in { type filter hook input priority 0; ip daddr "+testhost.Router+" th dport 53 drop; }; }'"),
			awaitRoute(route{from: "client", to: "new.example.org:80"})), // it has dnet's DNS server, which follows the host
		undo:  inOrder(on(0, "nft delete table ip gone"), useNameServer(testhost.Router), noExtra(), on(1, "docker network rm plain")),
		first: []finding{{1, "outbound", "still forwards its DNS queries to 192.0.2.254"}}, command: `docker restart extra`,
		told: []route{{"extra", "new.example.org:80", "docker restart extra"}},
	}, {
		name: "uplink-forwarding", cause: "IP forwarding is disabled on the uplink interface only",
		do: on(1, "sysctl -q net.ipv4.conf.eth0.forwarding=0"), undo: inOrder(), command: whole,
		first: []finding{{1, "ip-forwarding", `disabled on link "eth0"`}}, lost: []route{toOutside().saying(`on link "eth0"`), toService().saying(`on link "eth0"`)},
	}, {
		name: "gateway-bridge", cause: "`docker_gwbridge` has lost its address",
		do:    on(2, "ip -4 address save dev docker_gwbridge >/run/saved; ip -4 address flush dev docker_gwbridge"),
		undo:  on(2, "ip address restore </run/saved"),
		first: []finding{{2, "outbound", `"docker_gwbridge" is down or has lost its address`}}, lost: []route{toService().saying("has lost its address")},
	}, {
		name: "bridge-port", cause: "A network manager has detached a container's veth from `docker_gwbridge`",
		do: on(2, `index=$(docker exec www busybox cat /sys/class/net/eth1/iflink)
			ip link set "$(ip -o link | sed -n "s/^$index: \([^@]*\).*/\1/p")" nomaster`),
		undo: inOrder(), command: `docker restart .*`,
		first: []finding{{2, "bridge-ports", `"www" is no longer a port of bridge "docker_gwbridge"`}},
		told:  []route{{"www", internet + ":80", "is no longer a port of"}},
	}, {
		name: "no-default-route", cause: "A host has no default route", do: on(1, "ip route delete default"), undo: on(1, defaultRoute),
		first: []finding{{1, "outbound", "no default route"}}, lost: []route{toOutside().saying("no route")},
	}, {
		name: "dead-gateway", cause: "A host's default gateway is wrong or powered off", do: on(1, "ip route replace default via 192.0.2.253"), undo: on(1, defaultRoute),
		first: []finding{{1, "outbound", "192.0.2.253 does not answer ARP"}}, lost: []route{toOutside().saying("does not answer ARP")},
	}, {
		name: "discarding-rule", cause: "A routing rule discards the containers' packets",
		do: on(1, "ip rule add pref 9 iif docker_gwbridge prohibit"), undo: on(1, "ip rule delete pref 9"),
		first: []finding{{1, "outbound", "no route to 192.0.2.254"}}, lost: []route{toOutside().saying("no route")},
	}}
}

// nameAndPortFaults are mistakes in the commands that start Docker's containers.
func nameAndPortFaults() []fault {
	const run, server = "docker run -d --name extra ", " box busybox httpd -f -h /www"
	remove := on(1, "docker rm --force extra")
	return []fault{{
		name: "docker-port", cause: "`docker run -p` publishes a container port on which the server does not listen",
		do: inOrder(on(1, run+"--network shop -p 8081:80"+server+" -p 8000"), whySays(1, "host host:8081", "but nothing listens", "docker-proxy relays it")), undo: remove,
		first: []finding{{1, "listeners", "port 80, on which nothing listens; it listens on 8000"}}, lost: []route{{"", "192.0.2.1:8081", "it listens on TCP port 8000"}},
	}, {
		name: "other-network", cause: "Client and server are on different networks",
		do:   on(2, "dnet network create --driver overlay back; dnet run -d --network back --name ledger -- busybox httpd -f; dnet cluster wait"),
		undo: on(2, "dnet container rm --force ledger; dnet cluster wait; dnet network rm back"),
		lost: []route{{"client", "ledger:80", `that name is on network "back"`}},
	}, {
		name: "own-resolv-conf", cause: "A container mounts its own `resolv.conf`",
		do: inOrder(on(1, run+"--network shop -v /etc/resolv.conf:/etc/resolv.conf:ro"+server), whySays(1, "extra 127.0.0.1:80", ": arrives\n")), undo: remove,
		lost: []route{{"extra", "cache:80", "its own /etc/resolv.conf names the server 192.0.2.254"}},
	}, {
		name: "no-ipv6-backend", cause: "No backend of a published service has an IPv6 address",
		do: on(1, "ip address add 2001:db8::1/64 dev eth0 nodad"), undo: on(1, "ip address delete 2001:db8::1/64 dev eth0"),
		notes: []finding{{1, "service-connections", "serves no IPv6 clients"}},
	}}
}

// underlayFaults returns faults whose symptoms resemble a closed port or a small MTU between the hosts, but have another
// cause.
func underlayFaults() []fault {
	const stranger = `ip link add stranger up master lan type veth peer name other0 address 02:00:00:00:00:99
		unshare --net sh -ec 'touch $0; until ip link set other0 up; do sleep 0.1; done; ip address add 192.0.2.2/24 dev other0; exec sleep 600' $READY >/dev/null 2>&1 &
		until [ -e $READY ]; do sleep 0.1; done; ip link set other0 netns $!`
	return []fault{{
		name: "loss", cause: "A link between the hosts loses packets",
		do: inOrder(provider("ip protocol udp numgen random mod 100 < 15 drop"), whySays(1, "client cache:80", "% packet loss")), undo: noProvider(),
		first: []finding{{1, "other-hosts", "% packet loss"}},
	}, {
		name: "same-address", cause: "Another machine uses the same IP address as a host",
		do: inOrder(func(t *testing.T, s *site) { s.hosts[0].Run(t, "READY="+s.hosts[0].Dir+"/ready; "+stranger) },
			on(1, "ip neighbour replace 192.0.2.2 lladdr 02:00:00:00:00:99 dev eth0")), // it has won the race for this host's cache
		undo:  inOrder(on(0, "ip link delete stranger"), on(1, "ip neighbour delete 192.0.2.2 dev eth0"), on(3, "ip neighbour flush dev eth0")),
		first: []finding{{2, "cluster-address", "another machine (02:00:00:00:00:99)"}}, lost: []route{toDB().saying("another machine may have that address")},
	}, {
		name: "banned-peer", cause: "fail2ban has banned another host",
		do:    on(1, "iptables -N f2b-sshd; iptables -A f2b-sshd -s 192.0.2.2 -j REJECT; iptables -I INPUT -j f2b-sshd"),
		undo:  on(1, "iptables -F INPUT; iptables -F f2b-sshd; iptables -X f2b-sshd"),
		first: []finding{{1, "cluster-ports", `from 192.0.2.2 in chain "f2b-sshd"`}}, lost: []route{toDB().saying(`chain "f2b-sshd"`)}, command: whole,
	}, {
		name: "blackhole", cause: "A blackhole route discards packets to another host",
		do: on(1, "ip route add blackhole 192.0.2.2"), undo: on(1, "ip route delete blackhole 192.0.2.2"),
		first: []finding{{1, "peers", "no route that leads to 192.0.2.2"}}, lost: []route{toDB().saying("no route that leads to 192.0.2.2")},
	}, {
		name: "refused-network", cause: "A route on that host overlaps the subnet of a `one_interface` network",
		do: inOrder(stopDaemon, on(3, "ip route add 10.77.0.0/16 via 192.0.2.254"),
			on(1, "dnet network create --driver overlay --opt one_interface=true --subnet 10.77.1.0/24 flat"), startDaemon,
			whySays(3, "outside host:8085", "does not serve their published ports: flat")),
		undo:  inOrder(on(3, "ip route delete 10.77.0.0/16"), on(1, "dnet network rm flat")),
		first: []finding{{1, "peer-faults", `"host3" cannot use these networks`}},
	}, {
		name: "same-mac", cause: "Two containers use the same MAC address",
		do: inOrder(provider("ip daddr 192.0.2.3 ip protocol tcp drop"), // only hosts that do not know of each other allow it
			on(1, "dnet run -d --network shop --name one --mac 02:00:00:00:01:01 -- busybox httpd -f"),
			on(3, "dnet run -d --network shop --name two --mac 02:00:00:00:01:01 -- busybox httpd -f"),
			noProvider(), whySays(1, "client two:80", "share the MAC address 02:00:00:00:01:01")),
		undo:  inOrder(on(1, "dnet container rm --force one"), on(3, "dnet container rm --force two")),
		first: []finding{{1, "addresses", "has the MAC address 02:00:00:00:01:01"}},
	}, {
		name: "long-datagram", cause: "A datagram is longer than the tunnel's MTU",
		do: inOrder(on(1, "dnet service update --publish 8080:80 --publish 8053:53/udp web.shop; dnet cluster wait"),
			whySays(1, "outside host:8053/udp", "more than 1342 bytes of data is too long")),
		undo: on(1, "dnet service update --publish 8080:80 web.shop"),
	}}
}

// TestInstalledDocker uses the machine's own Docker, without dnet setup docker. Before version 28, its containers then do not resolve
// the names of other hosts, and doctor must say so.
func TestInstalledDocker(t *testing.T) {
	kerneltest.NeedLong(t)
	testhost.Reserve(t, 2)
	s := &site{layout: layout{hosts: 2, docker: true}}
	defer s.close(t)
	s.open(t)
	check(t, testhost.Await(findingLimit, "doctor to agree with the lookup", func() error {
		found, err := s.hosts[1].doctor()
		if lost := s.fetch(toCache()); (lost != nil) != strings.Contains(describe(found), "Docker before 28 does not ask dnet") {
			return errors.Join(err, lost, errors.New(describe(problems(found))))
		}
		return err
	}))
}
