package deploy

import (
	"testing"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// TestMovedProjectAnswersAsBefore moves a project that depends on the properties of Docker's bridge. With one
// interface it has most of them anyway, so the test asks for two.
func TestMovedProjectAnswersAsBefore(t *testing.T) {
	const twoInterfaces = "network default: two_interfaces"

	kerneltest.NeedLong(t)
	p := project{newFleet(t, 2, func(h *host) {
		if h.Number == 2 {
			h.DockerFlags = "--default-network-opt bridge=com.docker.network.bridge.host_binding_ipv4=127.0.0.1"
		}
	}), t, "moved"}
	image(t, p.fleet[0], "box", "one")
	p.run("docker compose up --detach")

	p.place("host1 web", "host2 web admin", twoInterfaces)
	p.fails("dnet compose up --yes", `service "admin": Docker on host2 binds ports to 127.0.0.1`)
	p.run("echo AT=0.0.0.0: >.env")
	p.fails("PORT=22 dnet compose up --yes", `host2: service "admin" needs port 22/tcp, which process "sshd"`)
	p.runs("admin web|")

	p.run("dnet compose up --yes", "moves from 172.", "has the subnet 172.16.")
	p.serves("192.0.2.2", 8081, "1")
	p.serves("192.0.2.1", 8080, "1 1")
	p.run("dnet why outside host:8080", "so the port is DNATed")

	p.run("docker run --detach --name other --network moved_default --network-alias web --env VERSION=other box")
	p.fleet[0].Await(t, "dnet service ls --balanced | grep 3/3")
	p.serves("192.0.2.1", 8080, "1 1")

	p.place("host1 web", "host2 web admin", twoInterfaces, "service web: prefer-local")
	p.underLoad(8080, p.fleet, "dnet compose up")
	p.serves("192.0.2.1", 8080, "1")
	p.serves("192.0.2.2", 8080, "1")

	p.place("host1 web", "host2 web admin", twoInterfaces)
	p.run("dnet compose up", "turn off prefer-local for web")
	p.serves("192.0.2.2", 8080, "1 1")

	p.run("docker rm --force other")
	p.down()
}
