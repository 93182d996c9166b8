package systemd

import (
	"testing"

	"github.com/docker/libnetwork/test/fixture/testhost"
)

// TestHardenedUnits covers what the guides do not use: the plugin's unit and exec health checks. It also shows that the
// units' limits are in force on these hosts, so that the other tests prove the daemon to work within them.
func TestHardenedUnits(t *testing.T) {
	c := newCluster(t, "LIBNETWORK_DEB", "docker")
	h := c.hosts[0]
	c.follow(t, "Install")

	h.Run(t, `
		systemctl start dnet-plugin
		docker network create -d dnet --ipam-driver dnet plain
		docker run -d --name www --hostname www --network plain -p 8081:80 nginx`)
	await(t, "the port of the plugin's container", func() error {
		_, err := testhost.Get(h.address, 8081)
		return err
	})
	h.Run(t, "docker rm -f www; docker network rm plain; systemctl stop dnet-plugin")

	// The second check succeeds in a shell.
	h.Run(t, `
		unshare --ipc true
		dnet network create checked
		dnet service create --check 'exec:/usr/bin/curl -fs http://127.0.0.1/' allowed.checked
		dnet service create --check 'exec:/usr/bin/unshare --ipc true' refused.checked
		dnet run -d --network checked --name a --service allowed -- busybox httpd -f -h /srv
		dnet run -d --network checked --name b --service refused -- sleep 600
		echo ok >/srv/index.html`)
	h.Await(t, "dnet service ls --balanced | grep -E '^allowed .* 1/1'")
	h.Await(t, "dnet service inspect refused.checked | grep -E 'reason.*(not permitted|status 1)'")

	for _, unit := range []string{"dnet", "dnet-plugin"} {
		h.Run(t, "systemctl show --property SystemCallFilter "+unit+" >/run/denied; grep -qw ptrace /run/denied; ! grep -w pidfd_getfd /run/denied")
		t.Log(h.Run(t, "systemd-analyze security --no-pager "+unit+" | tail -n 1"))
	}
}
