package faults

import (
	"syscall"
	"testing"
)

// remote starts a further container on host 2, and noRemote removes containers there.
func remote(name, flags, program string) action {
	return on(2, "docker run -d --name "+name+" --network shop "+flags+" box "+program+"; dnet cluster wait")
}

func noRemote(names string) action { return on(2, "docker rm --force "+names+"; dnet cluster wait") }

const httpd = "busybox httpd -f -h /www"

// applicationFaults returns faults inside a server or its client, which no firewall rule reveals.
func applicationFaults() []fault {
	const ports = "dnet exec client -- sysctl -q net.ipv4.ip_local_port_range="
	const replica = "--cap-add NET_ADMIN --label com.docker.compose.service=front --label com.docker.compose.project=shop"
	const rebooted = "has not run since its host rebooted; it has no restart policy"
	project := func(name string) string {
		return "--network-alias pg --label com.docker.compose.config-hash=1 --label com.docker.compose.service=pg --label com.docker.compose.project=" + name
	}
	return []fault{{
		name: "hung-server", cause: "A server hangs, or is out of file descriptors", undo: noRemote("hung"),
		do: inOrder(remote("hung", "--sysctl net.core.somaxconn=1", httpd), whySays(1, "client hung:80", ": arrives\n"), on(2, "docker kill --signal STOP hung"),
			on(1, "for i in 1 2 3; do docker exec client busybox timeout 1 busybox nc hung 80 || true; done")),
		lost: []route{{"client", "hung:80", "its accept queue is full"}},
	}, {
		name: "source-ports", cause: "A client is out of source ports", undo: on(1, ports+"'32768 60999'"),
		do:   on(1, ports+"'20000 20000'; dnet exec client -- timeout 50 socat -u TCP-LISTEN:20000 /dev/null >/dev/null 2>&1 &"),
		told: []route{{"client", address("cache") + ":80", "no free source port"}},
	}, {
		name: "bad-replica", cause: "One backend of a service refuses connections", undo: noRemote("www2 www3"),
		do:   inOrder(remote("www2", "--label dnet.service=web", httpd), remote("www3", "--label dnet.service=web", "busybox httpd -f -p 81")),
		told: []route{{"client", "web:80", "1 of 3 connections fail"}, {"client", "web:80", `to "www3" on host "host2"`}},
	}, {
		name: "crash-loop", cause: "A server crashes and restarts in a loop", undo: noRemote("crashing"),
		do:   remote("crashing", "--restart always", "busybox sh -c 'busybox sleep 1; exit 3'"),
		told: []route{{"client", "crashing:80", "it exited with code 3 (restarts so far"}},
	}, {
		name: "killed", cause: "A server was killed, for example because it ran out of memory", undo: noRemote("victim"),
		do:   inOrder(remote("victim", "", httpd), whySays(1, "client victim:80", ": arrives\n"), on(2, "docker kill victim; dnet cluster wait")),
		lost: []route{{"client", "victim:80", `container "victim" left network "shop" on host "host2"`}},
		told: []route{{"client", "victim:80", "it exited with code 137"}},
	}, {
		name: "start-error", cause: "Docker cannot start a server, because a port is taken or a mounted file is gone",
		do: inOrder(on(2, "touch /run/app.conf"), remote("broken", "-v /run/app.conf:/www/index.html", httpd),
			whySays(1, "client broken:80", ": arrives\n"), on(2, "docker kill broken; rm /run/app.conf; ! docker start broken")),
		undo: noRemote("broken"),
		told: []route{{"client", "broken:80", "it could not be started"}, {"client", "broken:80", "/run/app.conf"}},
	}, {
		name: "pruned", cause: "A server's container was removed", undo: inOrder(),
		do:   inOrder(remote("pruned", "", httpd), whySays(1, "client pruned:80", ": arrives\n"), noRemote("pruned")),
		told: []route{{"client", "pruned:80", "it was removed"}, {"client", "pruned:80", "dnet compose up"}},
	}, {
		name: "disconnected", cause: "A server was disconnected from the network", undo: noRemote("loose"),
		do:   inOrder(remote("loose", "", httpd), whySays(1, "client loose:80", ": arrives\n"), on(2, "docker network disconnect shop loose; dnet cluster wait")),
		lost: []route{{"client", "loose:80", "connect it to the network again"}},
	}, {
		name: "own-firewall", cause: "A firewall inside the container drops traffic to the port", undo: noRemote("walled"),
		do: inOrder(remote("walled", "", httpd), whySays(1, "client walled:80", ": arrives\n"),
			on(2, "dnet exec walled -- nft 'table ip own { chain in { type filter hook input priority 0; tcp dport 80 drop; }; }'")),
		lost: []route{{"client", "walled:80", `on host "host2", accept it there; see the rules: dnet exec walled`}},
	}, {
		name: "drained", cause: "A service's only backend was drained and never re-enabled",
		do:    inOrder(on(1, "dnet service create api.shop; dnet cluster wait"), remote("idle", "--label dnet.service=api", httpd), on(2, "dnet service drain idle")),
		undo:  inOrder(noRemote("idle"), on(1, "dnet service rm api.shop")),
		first: []finding{{1, "service-backends", `"api.shop" takes no connections`}},
	}, {
		name: "health-check", cause: "A health check fails, or its program is missing",
		do: inOrder(on(1, "dnet service create --publish 8090:80 api.shop; dnet cluster wait"),
			remote("checked", "--label dnet.service=api --health-cmd curl --health-interval 1s --health-retries 1", httpd)),
		undo: inOrder(noRemote("checked"), on(1, "dnet service rm api.shop")),
		told: []route{
			{"client", "api:80", "no such file or directory"},
			{"", "192.0.2.1:8090", `fix the health check of container "checked" on host "host2"`},
		},
	}, {
		name: "reboot", cause: "A host has rebooted, and a server has no restart policy", undo: noRemote("crashed stopped"),
		do: inOrder(remote("crashed", "", httpd), remote("stopped", "", httpd), whySays(1, "client stopped:80", ": arrives\n"),
			on(2, "docker kill stopped"), rebootServerHost),
		told: []route{{"client", "crashed:80", rebooted}, {"client", "stopped:80", rebooted}},
	}, {
		name: "misspelt-name", cause: "A container's name is misspelt", do: inOrder(), undo: inOrder(),
		lost: []route{{"client", "cahce:80", `did you mean "cache"?`}},
	}, {
		name: "two-projects", cause: "Two Compose projects use the same service name on a shared network", undo: noRemote("a-pg-1 b-pg-1"),
		do:   inOrder(remote("a-pg-1", project("a"), httpd), remote("b-pg-1", project("b"), httpd)),
		told: []route{{"client", "pg:80", `the name "pg" belongs to project a`}, {"a-pg-1", "cache:80", `it runs on host "host2"`}},
	}, {
		name: "stale-address", cause: "A proxy still uses the old address of a container that moved", undo: noExtra(),
		do: inOrder(remote("extra", "", httpd), whySays(1, "client extra:80", ": arrives\n"), on(1, "echo "+address("extra")+" >/run/old"),
			noRemote("extra"), extra("--network shop")),
		told: []route{{"client", "$(cat /run/old):80", "that name now has the address"}, {"client", "extra:80", "it has also used"}},
	}, {
		name: "one-replica", cause: "One replica's host cannot reach the server",
		do: inOrder(on(1, "docker run -d --name front1 --network shop "+replica+" box "+httpd), remote("front2", replica, httpd),
			whySays(1, "front client:80", "its packet arrives too"), on(2, "docker exec front2 busybox ip link set eth0 down")),
		undo: inOrder(on(1, "docker rm --force front1"), noRemote("front2")),
		told: []route{{"front", "client:80", "this replica may fail"}},
	}, {
		name: "hung-backend", cause: "All backends of a service hang",
		do: inOrder(on(1, "dnet service create --check http:80/ api.shop; dnet cluster wait"), remote("stuck", "--label dnet.service=api", httpd),
			whySays(1, "client api:80", ": arrives\n"), on(2, "docker kill --signal STOP stuck")),
		undo:  inOrder(noRemote("stuck"), on(1, "dnet service rm api.shop")),
		first: []finding{{1, "service-backends", `"api.shop" has no ready backend`}, {2, "service-backends", `"api.shop" has no ready backend`}},
	}, {
		name: "docker-hangs", cause: "Docker hangs",
		do: on(2, "kill -STOP $(cat /run/docker.pid)"),
		// nsenter stops together with its child, and continues it again.
		undo:  func(t *testing.T, s *site) { check(t, s.hosts[2].Dockerd.Process.Signal(syscall.SIGCONT)) },
		first: []finding{{2, "runtimes", "Docker has not answered within"}},
	}, {
		name: "docker-stopped", cause: "Docker is stopped on the server's host",
		do:   func(t *testing.T, s *site) { check(t, s.hosts[2].StopDocker(syscall.SIGTERM)) },
		told: []route{{"client", "cache:80", "Docker is not running on its host"}},
	}}
}

// address returns a shell word for the address that the client gets for a name.
func address(name string) string {
	return "$(dnet why --no-connect --format '{{.Address}}' client " + name + ":80)"
}

// rebootServerHost cuts the power of host 2, boots it, and starts the site's own containers there.
func rebootServerHost(t *testing.T, s *site) {
	h := s.hosts[2]
	h.Run(t, "docker rm --force db www cache; dnet cluster wait")
	check(t, h.PowerOff())

	check(t, h.PowerOn())
	check(t, h.AwaitDocker())
	h.Await(t, "dnet cluster wait")
	h.startContainers(t)
}
