package rig_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// A full cluster in an external store refuses a new host before it has changed anything, until the limit is raised. Members go on.
func TestFullCluster(t *testing.T) {
	rig.Run(t, 1, func(c *rig.Cluster) {
		n, member := c.CreateNetwork("app", false), c.Hosts()[0]
		const limit = 128
		err := member.Shared.Store().Update(c.T.Context(), func(tx cnm.Tx) (err error) {
			for i := range limit {
				err = errors.Join(err, tx.Put(fmt.Sprint("global/host/", i), fmt.Appendf(nil, `{"schema":3,"id":"%d","reads":%d,"quiet":true}`, i, cluster.Reads)))
			}
			return err
		})
		must(c, err)
		await(c, "the member's record", func() bool { all, _ := member.Cluster().Hosts(c.T.Context()); return len(all) == limit+1 })

		late := c.AddHost()
		await(c, "the refusal", func() bool { o := late.Shared.Outage(); return o != nil && errors.Is(o.Err, cnm.Forbidden) })
		_, err = late.CreateNetwork(c.T.Context(), rig.Overlay("more", false))
		if !errors.Is(err, cnm.Forbidden) || !strings.Contains(err.Error(), "its limit is 128") || !strings.Contains(err.Error(), "servicemask") {
			c.T.Errorf("a network of the refused host: %v", err)
		}
		if all, err := member.Cluster().Hosts(c.T.Context()); err != nil || len(all) != limit+1 || late.View().Network(n.ID) != nil {
			c.T.Errorf("there are %d hosts, and the refused one has the networks %v: %v", len(all), late.View().Networks(), err)
		}

		member.Stop()
		member.Start()
		await(c, "the member to follow the store again", member.Shared.Synced)
		labelled(member, n, "web", "web")

		late.Stop()
		late.Configure = func(config *engine.Config) { config.ServiceMask = 0xff800000 }
		late.Start()
		await(c, "the host with a wider mask", func() bool { return len(late.Places(n.ID)) == 1 && late.View().Network(n.ID) != nil })
	})
}

// Each tunnel numbers the other hosts separately in the connection mark, so two tunnels halve the limit.
func TestPublishingOnBothKindsHalvesTheLimit(t *testing.T) {
	for hosts, want := range map[int]error{64: nil, 65: cnm.Exhausted} {
		rig.Run(t, 1, func(c *rig.Cluster) {
			h, plain, secret := c.Hosts()[0], c.CreateNetwork("plain", false), c.CreateNetwork("secret", true)
			must(c, h.Shared.Store().Update(c.T.Context(), func(tx cnm.Tx) (err error) {
				for i := range hosts - 1 {
					err = errors.Join(err, tx.Put(fmt.Sprint("global/host/", i), fmt.Appendf(nil, `{"schema":3,"id":"%d","reads":%d,"quiet":true}`, i, cluster.Reads)))
				}
				return err
			}))
			await(c, "the hosts", func() bool { return len(h.View().Cluster().Nodes) == hosts-1 })
			publish := func(n *engine.Network, name string, port uint16) error {
				_, err := h.CreateEndpoint(c.T.Context(), engine.Endpoint{Name: name, NetworkID: n.ID, Balanced: true, IngressPorts: servicePorts(port)})
				return err
			}
			must(c, errors.Join(publish(secret, "one", 8081), publish(secret, "two", 8082)))
			if err := publish(plain, "three", 8083); !errors.Is(err, want) {
				t.Errorf("among %d hosts, publishing on the second kind of network returns %v, want %v", hosts, err, want)
			}
		})
	}
}
