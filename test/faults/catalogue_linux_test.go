package faults

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/fixture/testhost"
)

// whole matches advice that is a command from start to end.
const whole = `.+`

func catalogue() []chapter {
	return []chapter{
		{layout{name: "firewall", hosts: 3}, append(hostFirewallFaults(), underlayFaults()...)},
		{layout{name: "path", hosts: 3}, append(providerFaults(), hostFaults()...)},
		{layout{name: "outage", hosts: 3}, append(floatingFaults(), outageFaults()...)},
		{layout{name: "machine", hosts: 3, disk: true}, machineFaults()},
		{layout{name: "docker", hosts: 2, docker: true}, append(containerFaults(), dockerPathFaults()...)},
		{layout{name: "outside", hosts: 2, docker: true}, append(wayOutFaults(), nameAndPortFaults()...)},
		{layout{name: "usage", hosts: 2, docker: true}, append(clientFaults(), serverFaults()...)},
		{layout{name: "application", hosts: 2, docker: true}, applicationFaults()},
	}
}

// on returns an action that runs a script on a host, or on the router for the number 0.
func on(number int, script string) action {
	return func(t *testing.T, s *site) { s.hosts[number].Run(t, script) }
}

func inOrder(actions ...action) action {
	return func(t *testing.T, s *site) {
		for _, do := range actions {
			do(t, s)
		}
	}
}

// firewall gives host 2 an input chain of its operator's, and noFirewall removes it.
func firewall(rules string) action {
	return on(2, "nft 'table inet own { chain in { type filter hook input priority 0; "+rules+"; }; }'")
}

func noFirewall() action { return on(2, "nft delete table inet own") }

// provider filters the LAN, where no host sees the rules, and noProvider ends that.
func provider(rules string) action {
	return on(0, "nft 'table bridge provider { chain way { type filter hook postrouting priority 0; "+rules+"; }; }'")
}

func noProvider() action { return on(0, "nft delete table bridge provider") }

func powerOff(numbers ...int) action {
	return func(t *testing.T, s *site) {
		for _, number := range numbers {
			check(t, s.hosts[number].PowerOff())
		}
	}
}

func powerOn(numbers ...int) action {
	return func(t *testing.T, s *site) {
		for _, number := range numbers {
			check(t, s.hosts[number].PowerOn())
		}
		for _, number := range numbers {
			s.hosts[number].Await(t, "dnet cluster wait")
			s.hosts[number].startContainers(t)
		}
	}
}

func stopDaemon(t *testing.T, s *site)  { check(t, s.hosts[3].StopDnet(syscall.SIGTERM)) }
func startDaemon(t *testing.T, s *site) { check(t, s.hosts[3].StartDnet(programs)) }

// hostFirewallFaults are in a host's own firewall. That host prints the rule to add, and the others repeat its finding.
func hostFirewallFaults() []fault {
	closed := func(name, cause, rules, words string, lost ...route) fault {
		return fault{
			name: name, cause: cause, do: firewall(rules), undo: noFirewall(), lost: lost, command: whole,
			first: []finding{{2, "cluster-ports", words}, {1, "peer-faults", words}},
		}
	}
	plain := closed("vxlan", "A host's firewall drops UDP 4788", `iifname eth0 udp dport 4788 drop`, "4788/udp", route{from: "near", to: "far:80"})
	plain.do = inOrder(
		on(1, "dnet network create --driver overlay --encrypt=false clear; dnet run -d --network clear --name near -- busybox httpd -f"),
		on(2, "dnet run -d --network clear --name far -- busybox httpd -f -h /var/lib/www; dnet cluster wait"), plain.do)
	plain.undo = inOrder(plain.undo, on(2, "dnet container rm --force far"), on(1, "dnet container rm --force near; dnet cluster wait; dnet network rm clear"))
	return []fault{
		closed("join-port", "A host's firewall drops TCP 2386", "tcp dport 2386 drop", "2386/tcp"),
		closed("client-port", "A host's firewall drops TCP 2387", "iifname eth0 tcp dport 2387 drop", "2387/tcp"),
		closed("peer-port", "A host's firewall drops TCP 2388", "tcp dport 2388 drop", "2388/tcp"),
		closed("wireguard", "A host's firewall drops UDP 4786-4787", "udp dport 4786-4787 drop", "4786-4787/udp", toDB(), toService()),
		closed("inner-vxlan", "A host's firewall drops UDP 4788 on `wg-*`", `iifname "wg-*" drop`, "VXLAN on interfaces wg-*", toDB(), toService()),
		closed("allowlist", "A host's firewall admits only some of the other hosts",
			"ip saddr 192.0.2.3 accept; iifname eth0 udp dport 4786-4787 drop", "4786-4787/udp from 192.0.2.1", toDB()),
		plain,
	}
}

// hostFaults are in a host's routing and forwarding.
func hostFaults() []fault {
	return []fault{{
		name: "forward-policy", cause: "A firewall's forward chain drops by default",
		do: on(1, "nft 'table inet own { chain on { type filter hook forward priority 0; policy drop; }; }'"), undo: on(1, "nft delete table inet own"),
		first: []finding{{1, "foreign-chains", "drops forwarded traffic"}}, lost: []route{toService()}, command: whole,
	}, {
		name: "forwarding-off", cause: "IP forwarding was turned off",
		do: on(1, "sysctl -q net.ipv4.ip_forward=0"), undo: inOrder(),
		first: []finding{{1, "ip-forwarding", "IPv4 forwarding is disabled"}}, lost: []route{toService()}, command: whole,
	}, {
		name: "vpn-rule", cause: "A routing rule sends traffic for the tunnel's addresses into a VPN",
		do: on(2, `ip link add vpn0 up type veth peer name vpn1; ip link set vpn1 up; ip address add fd7a::2/128 dev vpn0 nodad
			ip -6 route add default dev vpn0 table 52; ip -6 rule add pref 5270 to fd48:abaf:7437::/48 lookup 52`),
		undo:  on(2, "ip -6 rule del pref 5270; ip link delete vpn0"),
		first: []finding{{2, "routing-rules", `by link "vpn0"`}, {1, "peer-faults", `by link "vpn0"`}}, lost: []route{toDB()}, command: whole,
	}, {
		name: "vpn-subnet", cause: "A routing rule sends traffic for the hosts' subnet into a VPN",
		do: on(3, `ip link add vpn0 up type veth peer name vpn1; ip link set vpn1 up
			ip route add 192.0.2.0/24 dev vpn0 table 52; ip rule add pref 5270 lookup 52`),
		undo:  on(3, "ip rule del to 192.0.2.0/24 lookup main; ip rule del pref 5270; ip link delete vpn0"),
		first: []finding{{3, "routing-rules", `by link "vpn0", although its subnet 192.0.2.0/24 is on link "eth0"`}}, lost: []route{toCache()}, command: whole,
	}, {
		name: "container-link", cause: "A container's interface was set down",
		do: on(2, "dnet exec db -- ip link set eth0 down"), undo: inOrder(),
		first: []finding{{2, "records", "eth0"}}, lost: []route{toDB().saying("is down")}, command: whole,
	}, {
		name: "overlap", cause: "A route overlaps a network's subnet",
		do:    on(1, "dnet network create --subnet 10.9.0.0/24 office; ip route add 10.9.0.0/25 via 192.0.2.254"),
		undo:  on(1, "ip route delete 10.9.0.0/25; dnet network rm office"),
		first: []finding{{1, "subnets", `network "office" overlaps 10.9.0.0/25`}},
	}}
}

// providerFaults are between the hosts, where only a probe finds them.
func providerFaults() []fault {
	port := func(port int) fault {
		return fault{
			name: fmt.Sprint("tcp-", port), cause: fmt.Sprint("A provider's firewall drops TCP ", port),
			do: provider(fmt.Sprintf("ip daddr 192.0.2.3 tcp dport %d drop", port)), undo: noProvider(),
			first: []finding{{1, "peer-faults", fmt.Sprintf(`TCP port %d of host "host3"`, port)}},
		}
	}
	return []fault{port(2386), port(2387), port(2388), {
		name: "all-tcp", cause: "A provider's firewall drops all TCP traffic to a host",
		do: provider("ip daddr 192.0.2.3 ip protocol tcp drop"), undo: noProvider(),
		first: []finding{{3, "peer-faults", "connections to TCP port 2386, 2387, 2388"}, {1, "peer-faults", `2388 of host "host3"`}},
	}, {
		name: "udp", cause: "A provider's firewall drops UDP 4786-4787",
		do: provider("ip daddr 192.0.2.2 udp dport 4786-4787 drop"), undo: noProvider(), lost: []route{toDB(), toService()},
		first: []finding{{1, "peers", `"host2" answers no probes through the encrypted tunnel (UDP 4786 and 4787), although its daemon runs`}, {2, "peers", "although its daemon runs"}},
	}}
}

// floatingFaults keep a floating address of the service "web" from being served.
func floatingFaults() []fault {
	float := func(address string) action {
		return on(1, "dnet cluster wait; dnet service update --floating --publish 8080:80 --publish "+address+":80:80 web.shop")
	}
	sink := on(1, "dnet service update --publish 8080:80 web.shop; dnet cluster wait")
	configure := func(script string) action {
		return inOrder(on(1, script), func(t *testing.T, s *site) {
			check(t, s.hosts[1].StopDnet(syscall.SIGTERM))
			check(t, s.hosts[1].StartDnet(programs))
			s.awaitHealth(t)
		})
	}
	const file = "/etc/default/libnetwork.toml"
	return []fault{{
		name: "arp-probes", cause: "A switch drops ARP probes",
		do: inOrder(provider("arp saddr ip 0.0.0.0 drop"), float("192.0.2.100")), undo: inOrder(sink, noProvider()),
		first: []finding{{1, "floating-addresses", "floating address 192.0.2.100: on host"}},
	}, {
		name: "floating-command", cause: "The command configured for a routed floating address fails",
		do: inOrder(configure(`printf '%s\n' '[[dnet.floating]]' 'address = "203.0.113.10"' 'command = ["/bin/sh", "-c", "echo denied >&2; exit 7"]' >`+file),
			float("203.0.113.10")),
		undo:  inOrder(sink, configure("rm "+file)),
		first: []finding{{1, "floating-addresses", "its command fails: exit status 7: denied"}, {2, "floating-addresses", "its command fails"}},
		lost:  []route{{to: "203.0.113.10:80"}},
	}}
}

// outageFaults are daemons and hosts that have stopped.
func outageFaults() []fault {
	return []fault{{
		name: "stopped-daemon", cause: "A host's daemon is stopped", do: stopDaemon, undo: startDaemon,
		first: []finding{{1, "peers", `the daemon of host "host3"`}},
	}, {
		name: "two-members", cause: "Two of three etcd members are powered off", do: powerOff(2, 3), undo: powerOn(2, 3),
		first: []finding{{1, "quorum", `2 of 3 etcd members are unavailable: host "host`}}, alone: true, lost: []route{toDB(), toCache(), toService()},
		told: []route{toDB().saying("is off"), toCache().saying("is off"), toService().saying("is off")},
	}, {
		name: "lost-member", cause: "A host is powered off or permanently lost", do: powerOff(3),
		first: []finding{{1, "peers", `host "host3" answers no probes`}}, lost: []route{toCache()},
		told: []route{toCache().saying("it is off")}, command: `dnet cluster rm .*`,
	}}
}

// damage empties files of host 3's data directory while its daemon is stopped.
func damage(files ...string) action {
	return inOrder(stopDaemon, on(3, "cd "+dataDir+"; truncate --no-create --size 0 "+strings.Join(files, " ")), startDaemon)
}

// rejoin runs on host 3 the line that "dnet cluster token" prints on host 1.
func rejoin(t *testing.T, s *site) {
	s.hosts[3].Run(t, testhost.JoinLine(s.hosts[1].Run(t, "dnet cluster token")))
}

// machineFaults are in the clock, the disk and the files of host 3.
func machineFaults() []fault {
	const day = 24 * time.Hour
	clock := func(by time.Duration) action {
		return func(t *testing.T, s *site) { s.hosts[3].shiftClock(t, by) }
	}
	disk := func(words string) []finding { return []finding{{3, "disk", words}, {1, "peer-faults", words}} }
	return []fault{{
		name: "full-disk", cause: "A disk is full", first: disk("B left: its disk is"),
		do:   func(t *testing.T, s *site) { check(t, s.hosts[3].disk.Fill()) },
		undo: func(t *testing.T, s *site) { check(t, s.hosts[3].disk.Free()) },
	}, {
		name: "hanging-disk", cause: "A disk hangs", first: disk("its disk hangs"),
		do:   func(t *testing.T, s *site) { check(t, s.hosts[3].disk.Hang(t)) },
		undo: func(t *testing.T, s *site) { check(t, s.hosts[3].disk.Resume()) },
	}, {
		name: "failing-disk", cause: "A disk fails with I/O errors", first: disk("input/output error"),
		do: func(t *testing.T, s *site) {
			check(t, s.hosts[3].disk.Sync())
			check(t, s.hosts[3].disk.Fail())
			s.hosts[1].Run(t, "dnet policy create late.shop --to app=db --from app=client --port 81")
		},
		undo: inOrder(powerOff(3), func(t *testing.T, s *site) { check(t, s.hosts[3].disk.Remount()) }, powerOn(3)),
	}, {
		name: "damaged-file", cause: "A cluster membership file is damaged",
		do: damage("cluster/host.pem"), undo: inOrder(stopDaemon, startDaemon),
		first: []finding{{3, "stored-data", "host.pem was damaged, and has been repaired"}},
	}, {
		name: "lost-key", cause: "A host's key and its copy are both damaged", identityLost: true,
		do: damage("cluster/host-key.pem", "cluster/spare/host-key.pem"), undo: inOrder(rejoin, stopDaemon, startDaemon),
		first: []finding{{3, "stored-data", "host-key.pem is damaged"}},
	}, {
		name: "lost-records", cause: "A host's database is lost",
		do: damage("network/files/local-kv.db"), undo: inOrder(on(3, "dnet repair"), powerOff(3), powerOn(3)),
		first: []finding{{3, "stored-data", "this host's records were lost"}},
	}, {
		name: "clock-behind", cause: "A host's clock is days behind", do: clock(-3 * day), undo: inOrder(stopDaemon, startDaemon),
		first: []finding{{1, "peer-faults", `the clock of host "host3" is 72h0m0s behind`}, {3, "peer-faults", "is 72h0m0s ahead of"}},
	}, {
		name: "clock-ahead", cause: "A host's clock is years ahead", do: clock(800 * day), undo: inOrder(stopDaemon, startDaemon),
		first: []finding{{3, "cluster-identity", "this host's clock shows"}},
	}}
}

// containerFaults are mistakes in how Docker's containers and their networks are set up.
func containerFaults() []fault {
	const run = "docker run -d --network shop "
	return []fault{{
		name: "loopback-server", cause: "A server listens only on 127.0.0.1",
		do:    on(2, run+"--name admin --label dnet.service=panel --label dnet.service.publish=8081:80 box busybox httpd -f -p 127.0.0.1:80 -h /www"),
		undo:  on(2, "docker rm --force admin"),
		first: []finding{{2, "listeners", `"admin" listens on port 80 only at 127.0.0.1`}},
		lost:  []route{{"client", "admin:80", "only on 127.0.0.1:80"}, {"", "192.0.2.1:8081", "only on 127.0.0.1:80"}},
	}, {
		name: "wrong-selector", cause: "A policy's selector is misspelt",
		do: on(1, "dnet policy create cache.shop --to name=cache --from app=cleint"), undo: on(1, "dnet policy rm cache.shop"),
		notes: []finding{{1, "policy-selectors", "app=cleint"}}, lost: []route{toCache().saying("none allows")},
	}, {
		name: "full-subnet", cause: "A subnet is full",
		do: on(1, `dnet network create --driver overlay --subnet 10.9.0.0/29 tiny; docker network create -d dnet --ipam-driver null -o network=tiny tiny
			for i in 1 2 3 4 5 6; do dnet endpoint create tiny filler$i || break; done
			if docker network connect tiny client; then exit 1; fi`),
		undo:  on(1, "docker network rm tiny; for i in 1 2 3 4 5 6; do dnet endpoint rm filler$i || break; done; dnet network rm tiny"),
		first: []finding{{1, "addresses", `10.9.0.0/29 of network "tiny" is full`}, {2, "addresses", `network "tiny" is full`}},
	}, {
		name: "no-backend", cause: "A service is published, but its name matches no container",
		do: on(1, "dnet service create --publish 8082:80 wbe.shop"), undo: on(1, "dnet service rm wbe.shop"),
		first: []finding{{1, "service-connections", `"wbe.shop" is published, but has no backends`}}, lost: []route{{to: "192.0.2.1:8082"}},
	}, {
		name: "failing-check", cause: "A health check uses the wrong port",
		do: on(1, "dnet service update --check tcp:81 web.shop"), undo: on(1, "dnet service update --check tcp:80 web.shop"),
		first: []finding{{1, "service-backends", "none of its 1 backends is ready"}}, lost: []route{toService()},
	}, {
		name: "wrong-port", cause: "A service forwards to a port on which nothing listens",
		do: on(1, "dnet service update --publish 8080:81 web.shop"), undo: on(1, "dnet service update --publish 8080:80 web.shop"),
		first: []finding{{1, "service-connections", "1 refused"}}, lost: []route{toService().saying("no process in it listens")},
	}, {
		name: "no-name-server", cause: "The host's name server is not running",
		do: on(1, "echo nameserver 127.0.0.53 >/etc/resolv.conf"), undo: on(1, "echo nameserver 192.0.2.254 >/etc/resolv.conf"),
		first: []finding{{1, "resolv-conf", "127.0.0.53"}},
	}}
}

// dockerPathFaults are on the path to Docker's containers.
func dockerPathFaults() []fault {
	return []fault{{
		name: "narrow-path", cause: "The path between two hosts drops large packets",
		do: provider("udp dport 4786-4787 meta length > 1300 drop"), undo: noProvider(),
		first: []finding{{1, "other-hosts", "small packets reach the host at 192.0.2.2"}}, lost: []route{toCache().saying("will stall"), toDB()},
	}, {
		name: "published-port", cause: "A provider's firewall drops traffic to a published port",
		do: provider("ip daddr 192.0.2.1 tcp dport 8080 drop"), undo: noProvider(),
		first: []finding{{1, "service-connections", "at 192.0.2.1:8080 failed: 0 refused"}}, lost: []route{toService()},
	}, {
		name: "ufw", cause: "ufw allows only the cluster ports, and so drops VXLAN traffic on `wg-*`", // on the host's own copy of /etc; it must load no modules
		do: on(2, `sed -Ei 's/^(IPT_MODULES|IPT_SYSCTL)=.*/\1=/' /etc/default/ufw
			ufw logging off; ufw allow 2386:2388/tcp; ufw allow 4786:4787/udp; ufw deny 8080/tcp; ufw --force enable`),
		first: []finding{{2, "cluster-ports", "VXLAN on interfaces wg-*"}, {1, "peer-faults", "VXLAN on interfaces wg-*"}},
		notes: []finding{{2, "other-firewalls", "ufw denies 8080/tcp, but that does not close a published port"}},
		lost:  []route{toDB(), toService()}, command: whole,
	}}
}
