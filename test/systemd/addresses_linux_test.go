package systemd

import "testing"

// Containers must keep their addresses across a boot, although Docker starts them before its API answers, and often before
// the cluster store does.
func TestAddressesSurviveBoots(t *testing.T) {
	c := newCluster(t, "LIBNETWORK_DEB", "docker", "docker", "podman")
	for _, heading := range []string{"Install", "Connect Docker", "Create the cluster"} {
		c.follow(t, heading)
	}
	const run = "docker run -d --restart always --network name=lan,driver-opt="
	h, peer := c.hosts[1], c.hosts[0]
	for _, h := range []*host{peer, h} {
		h.Run(t, "docker network create -d dnet --ipam-driver null -o network=lan -o driver=overlay -o subnet=10.88.0.0/24 lan")
	}
	peer.Run(t, run+"holder=client --name client nginx")
	// Docker locks a network while an endpoint waits for quorum, so api needs another network to start in any order.
	h.Run(t, "docker network create -d dnet --ipam-driver null -o network=back -o driver=overlay -o subnet=10.89.0.0/24 back")
	h.Run(t, "docker run -d --restart always --network name=back,driver-opt=holder=api --name api nginx")
	h.Run(t, run+"holder=cache --name cache nginx; "+run+"holder=queue --name queue nginx; "+run+"ip=10.88.0.53 --name fixed nginx")
	c.awaitMembers(t)
	addresses := func(t *testing.T, names string) string {
		h.Await(t, "systemctl is-active docker")
		return h.Run(t, "docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}{{.State.Error}}' "+names)
	}
	keeps := func(event, names string, happen func(t *testing.T)) {
		stage(t, event, func(t *testing.T) {
			before := addresses(t, names)
			happen(t)
			if after := addresses(t, names); after != before {
				t.Fatalf("%s had\n%s\nand now have\n%s\n%s", names, before, after, h.Run(t, "journalctl -b -u dnet"))
			}
			peer.Await(t, "nsenter -n -t $(docker inspect -f '{{.State.Pid}}' client) curl -fsS -m 2 http://10.88.0.53/")
		})
	}
	const all = "api cache queue fixed"
	keeps("reboot", all, func(t *testing.T) {
		h.shutDown(t)
		h.powerOn(t)
	})
	keeps("power cut", all, func(t *testing.T) {
		h.cutPower(t)
		h.powerOn(t)
	})
	keeps("crash of Docker", all, func(t *testing.T) {
		h.Run(t, "systemctl kill --kill-whom main --signal KILL docker; systemctl restart docker")
	})
	keeps("boot before quorum", "fixed", func(t *testing.T) {
		for _, h := range c.hosts {
			h.cutPower(t)
		}
		h.powerOn(t)
		h.Await(t, "journalctl -b -u dnet | grep 'holder=api.*no quorum'")
		h.Await(t, "journalctl -b -u dnet | grep 'waits for quorum.*address=10.88.0.53'")
		h.Run(t, "! dnet cluster wait --timeout 10s") // the container must wait longer than a request to the cluster store does
		peer.powerOn(t)
	})
}
