package systemd

import "testing"

// A restart of dnet withdraws no backend, and a host's shutdown refuses no connection that enters by another host.
func TestShutdownLosesNoConnection(t *testing.T) {
	c := newCluster(t, "LIBNETWORK_DEB", "docker", "docker", "docker")
	c.install(t)
	c.awaitApplication(t)
	survivor, leaving := c.hosts[0], c.hosts[1]
	leaving.Run(t, "systemctl restart dnet.service; ! dnet service inspect web.shop | grep 'it is stopping'")
	leaving.Await(t, "systemctl is-active dnet-shutdown.service")
	c.awaitMembers(t)
	c.awaitApplication(t)

	l := startLoad(t, (&cluster{hosts: []*host{survivor}}).ways(t))
	leaving.shutDown(t)
	l.stop()
	if len(l.refused) > 0 || l.connections == 0 {
		t.Errorf("%d of %d new connections were refused", len(l.refused), l.connections)
	}
	for _, err := range l.broken {
		t.Log("on a connection that was open:", err)
	}
}
