package rig_test

import (
	"bytes"
	"context"
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// countSpares counts the spare addresses in a host's records.
func countSpares(ctx context.Context, h *rig.Host) (count int) {
	_ = h.Config.Store.View(ctx, func(tx cnm.Tx) error { // without a record there are none
		record, err := tx.Get("claims")
		count = bytes.Count(record, []byte(`"address"`))
		return err
	})
	return count
}

// Spare addresses that no other host has learned of are used again after each restart without quorum. Published ones are not.
func TestSparesOutlastRestarts(t *testing.T) {
	const spares = 4
	rig.Run(t, 2, func(c *rig.Cluster) {
		n, here, there := c.CreateNetwork("app", false), c.Hosts()[0], c.Hosts()[1]
		await(c, "spare addresses", func() bool { return countSpares(c.T.Context(), here) == spares })
		restart := func() {
			c.Store.SetQuorum(false)
			here.Stop()
			here.Start()
			for _, sb := range here.View().Sandboxes() {
				must(c, here.DeleteSandbox(c.T.Context(), sb))
			}
			await(c, "the outage", here.Shared.NoQuorum)
		}
		var had []netip.Prefix
		for round := range 3 {
			restart()
			had = nil
			for i := range spares {
				name := fmt.Sprint("c", round, "-", i)
				had = append(had, labelled(here, n, name, name).Endpoint.IPv4)
			}
		}
		c.Store.SetQuorum(true)
		await(c, "the other host to know them", func() bool { return len(there.Places(n.ID)) == spares })
		restart()
		stranger, err := here.Attach(c.T.Context(), n, engine.Endpoint{Name: "stranger"})
		if err == nil && slices.Contains(had, stranger.Endpoint.IPv4) { // it is refused if the host has not claimed new spares in time
			c.T.Errorf("a stranger has %s, which the other host knows", stranger.Endpoint.IPv4)
		}
	})
}
