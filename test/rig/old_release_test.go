package rig_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/record"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/test/rig"
)

// announce rewrites the release in a host's record, as seen through the store of the host "by".
func announce(c *rig.Cluster, by *rig.Host, id, release string) {
	c.T.Helper()

	must(c, by.Config.Shared.Update(c.T.Context(), func(tx cnm.Tx) error {
		value, err := tx.Get(record.Hosts + id)
		if err != nil {
			return err
		}
		h, err := record.Decode[cluster.Host](value)
		if err != nil {
			return err
		}

		h.Release = release
		if value, err = json.Marshal(h); err != nil {
			return err
		}
		return tx.Put(record.Hosts+id, value)
	}))
}

func TestJoinRefusesAClusterWithAnOldHost(t *testing.T) {
	rig.RunDaemons(t, 4, func(c *rig.Cluster) {
		one, two, three, four := c.Hosts()[0], c.Hosts()[1], c.Hosts()[2], c.Hosts()[3]
		must(c, commands{one, c}.init(""))
		must(c, two.Join(c.T.Context(), one))
		c.Advance(time.Minute) // the heartbeats end
		second := two.ID()

		for _, old := range []*rig.Host{one, two} {
			announce(c, one, old.ID(), "0.10.0")
			wantRefusal(c, "runs dnet 0.10.0, which cannot share a cluster with "+cluster.Release+"; upgrade it to "+cluster.Previous, three.Join(c.T.Context(), one))
			wantRefusal(c, "in no cluster", commands{three, c}.leave(false))
			announce(c, one, old.ID(), cluster.Previous)
		}
		if hosts, err := one.Shared.Hosts(c.T.Context()); err != nil || len(hosts) != 2 {
			t.Fatalf("after the refused joins, the cluster has %v, %v", hosts, err)
		}

		// The record of a host that does not run is only old data.
		two.PowerOff()
		announce(c, one, second, "")
		must(c, three.Join(c.T.Context(), one))
		must(c, four.Join(c.T.Context(), one))
	})
}
