package faults

import (
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// extra starts a further web server on host 1, and noExtra removes it.
func extra(flags string) action {
	return inOrder(on(1, "docker run -d --name extra "+flags+" box busybox httpd -f -h /www"), whySays(1, "extra 127.0.0.1:80", ": arrives\n"))
}

func noExtra() action { return on(1, "docker rm --force extra") }

// toExtra returns the route to the published port of the server that extra starts.
func toExtra(words string) []route { return []route{{"", "192.0.2.1:8081", words}} }

// clientFaults are common mistakes on the client's side, from public reports.
func clientFaults() []fault {
	const timeout = "dnet exec client -- sysctl -q net.netfilter.nf_conntrack_tcp_timeout_established="
	return []fault{{
		name: "localhost", cause: "A client connects to `localhost` to reach another container", do: inOrder(), undo: inOrder(),
		lost: []route{{"client", "localhost:5432", "is the container itself"}},
	}, {
		name: "host-network", cause: "A client runs with `network_mode: host`", undo: noExtra(),
		do: inOrder(on(1, "docker run -d --name extra --network host --label com.docker.compose.service=agent box busybox sleep 600"),
			on(1, `dnet why agent db:80 2>&1 | grep "is on none of dnet's networks"`)),
	}, {
		name: "host-port", cause: "A client connects to a container by name, but uses the published host port", do: extra("--network shop -p 8081:80"), undo: noExtra(),
		lost: []route{{"client", "extra:8081", "it listens on TCP port 80"}},
	}, {
		name: "captured-subnet", cause: "A Docker bridge network uses the same subnet as an external network",
		do: on(1, "docker network create --subnet 198.51.100.0/24 --gateway 198.51.100.254 other"), undo: on(1, "docker network rm other"),
		lost: []route{toOutside().saying("198.51.100.0/24")},
	}, {
		name: "closed-dns", cause: "The host's firewall drops queries to a name server on the host",
		first: []finding{{1, "outbound", `chain "in"`}},
		do: inOrder(on(1, nameServer+` --listen-address 192.0.2.1
			nft 'table inet own { chain in { type filter hook input priority 0; iifname docker_gwbridge meta l4proto { tcp, udp } th dport 53 drop; }; }'`),
			extra("--network shop --dns 192.0.2.1")),
		undo: inOrder(noExtra(), on(1, "nft delete table inet own")), lost: []route{{"extra", "www.example.org:80", `chain "in"`}},
	}, {
		name: "pinned-address", cause: "`--add-host` maps the name to a container's old address", do: extra("--network shop --add-host cache:10.64.0.99"), undo: noExtra(),
		lost: []route{{"extra", "cache:80", "its hosts file gives"}},
	}, {
		name: "proxy", cause: "`http_proxy` sends requests for a container's name to the proxy", do: extra("--network shop -e http_proxy=http://" + testhost.Router + ":3128"), undo: noExtra(),
		told: []route{{"extra", "cache:80", "http_proxy"}},
	}, {
		name: "vpn-rule-inside", cause: "A routing rule in the container sends its packets into the VPN", undo: noExtra(),
		do: inOrder(extra("--network shop"), on(1, `dnet exec extra -- sh -ec 'ip link add vpn0 up type veth peer name vpn1; ip link set vpn1 up
			ip route add default dev vpn0 table 51820; ip rule add not fwmark 51820 lookup 51820'`)),
		lost: []route{{"extra", "cache:80", `leads into link "vpn0"`}},
	}, {
		name: "own-dns-rule", cause: "A container's own firewall drops its DNS queries", undo: noExtra(),
		do: inOrder(extra("--network shop"),
			on(1, "dnet exec extra -- nft 'table ip own { chain out { type filter hook output priority 0; oifname lo ip protocol udp drop; }; }'")),
		lost: []route{{"extra", "cache:80", "a query from the container fails"}},
	}, {
		name: "host-loopback", cause: "A server on the host listens only on 127.0.0.1", do: on(1, "busybox httpd -p 127.0.0.1:5432"), undo: inOrder(),
		lost: []route{{"client", "192.0.2.1:5432", "bound only on 127.0.0.1:5432"}},
	}, {
		name: "idle-timeout", cause: "Conntrack expires idle connections too early",
		first: []finding{{1, "connections", `"client" forgets a TCP connection that is idle for 5s`}},
		do:    on(1, timeout+"5 net.netfilter.nf_conntrack_tcp_loose=0"), undo: on(1, timeout+"432000 net.netfilter.nf_conntrack_tcp_loose=1"),
		told: []route{{"client", "web:80", "idle for 5s"}},
	}}
}

// serverFaults are common mistakes on the server's side, from public reports.
func serverFaults() []fault {
	const published = "--network shop -p 8081:80"
	return []fault{{
		name: "exposed", cause: "A port is exposed, but not published", do: extra("--network shop --expose 80"), undo: noExtra(),
		lost: []route{{"", "192.0.2.1:80", "the port is not published"}},
	}, {
		name: "loopback-port", cause: "A port is published only on 127.0.0.1", do: extra("--network shop -p 127.0.0.1:8081:80"), undo: noExtra(),
		lost: toExtra("publishes that port only on 127.0.0.1:8081"),
	}, {
		name: "vpn-replies", cause: "Replies are routed into the container's VPN", undo: noExtra(), lost: toExtra(`"tun0"`),
		do: inOrder(extra(published), on(1, `dnet exec extra -- sh -ec 'ip link add tun0 up type veth peer name tun1; ip link set tun1 up arp off
			ip route add 0.0.0.0/1 dev tun0; ip route add 128.0.0.0/1 dev tun0'`)),
	}, {
		name: "udp-as-tcp", cause: "A UDP server's port is published as TCP", undo: noExtra(),
		first: []finding{{1, "listeners", "listens there for UDP"}},
		do:    inOrder(extra("--network shop -p 9000:9000"), on(1, "dnet exec extra -- timeout 120 socat UDP-LISTEN:9000 PIPE >/dev/null 2>&1 &")),
		told:  []route{{"", "192.0.2.1:9000/udp", "only for tcp"}},
	}, {
		name: "shared-alias", cause: "An unrelated container uses the same alias", undo: inOrder(noExtra(), on(2, "docker rm --force stray")),
		do:   inOrder(extra("--network shop --network-alias app"), on(2, "docker run -d --name stray --network shop --network-alias app box busybox sleep 600; dnet cluster wait")),
		told: []route{{"client", "app:80", `"stray"`}},
	}, {
		name: "old-dnat", cause: "An old DNAT rule redirects the traffic before it reaches the published port", undo: inOrder(noExtra(), on(1, "nft delete table ip old")),
		first: []finding{{1, "published-ports", `"ip old" translates it first`}},
		do:    inOrder(extra(published), on(1, "nft 'table ip old { chain pre { type nat hook prerouting priority -110; tcp dport 8081 dnat to 172.19.0.99:80; }; }'")),
		lost:  toExtra(`chain "pre" of table "ip old" translates`),
	}, {
		name: "reverse-path", cause: "Strict `rp_filter` drops packets because the route is asymmetric",
		do: on(1, `ip link add eth1 up type veth peer name far1; ip link set far1 up; ip route add 192.0.2.254 via 203.0.113.1 dev eth1 onlink
			sysctl -q net.ipv4.conf.all.rp_filter=0 net.ipv4.conf.eth0.rp_filter=1`),
		undo: on(1, "ip link delete eth1; sysctl -q net.ipv4.conf.eth0.rp_filter=0"), lost: []route{toService().saying("rp_filter")},
	}, {
		name: "internal", cause: "A container is only on an internal network",
		do: inOrder(on(1, "dnet network create --driver overlay --internal vault; docker network create -d dnet --internal --ipam-driver null -o network=vault vault"),
			extra("--network vault -p 8081:80")),
		undo: inOrder(noExtra(), on(1, "docker network rm vault")), lost: append(toExtra(""), route{"extra", toOutside().to, "internal networks only"},
			route{"extra", "www.example.org:80", `internal networks only ("vault")`}),
	}}
}
