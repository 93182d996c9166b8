package systemd

import "testing"

// Restarting dnet must not withdraw any backend. Shutting a host down must not refuse any connection that enters through
// another host.
func TestShutdownLosesNoConnection(t *testing.T) {
	c := newCluster(t, "LIBNETWORK_DEB", "docker", "docker", "podman")
	c.install(t)
	c.awaitApplication(t)
	survivor, leaving := c.hosts[0], c.hosts[1]
	leaving.Run(t, "systemctl restart dnet.service; ! dnet service inspect web.shop | grep 'it is stopping'")
	leaving.Await(t, "systemctl is-active dnet-shutdown.service")
	c.awaitMembers(t)
	c.awaitApplication(t)

	l := c.startLoad(t, (&cluster{hosts: []*host{survivor}}).ways(t))
	leaving.shutDown(t)
	l.stop()
	if len(l.refused) > 0 || l.connections == 0 {
		t.Errorf("%d of %d new connections were refused", len(l.refused), l.connections)
	}
	for _, err := range l.broken {
		t.Log("on a connection that was open:", err)
	}
}
