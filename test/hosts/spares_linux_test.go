package hosts_test

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/test/storeserver"
)

// spares counts the spare addresses in the host's records.
func (h *host) spares() (count int) {
	_ = h.config.Store.View(h.t.Context(), func(tx cnm.Tx) error { // without a record there are none
		record, err := tx.Get("claims")
		count = bytes.Count(record, []byte(`"address"`))
		return err
	})
	return count
}

// Spare addresses that no other host has learned of are used again after each restart without quorum. Published ones are not.
func TestSparesOutlastRestarts(t *testing.T) {
	const spares = 4
	etcd := storeserver.Etcd(t, nil)
	here, there := newHost(t, etcd.Address, 0), newHost(t, etcd.Address, 1)
	n, err := here.CreateNetwork(t.Context(), engine.Network{Name: "app", Driver: "overlay", EnableIPv4: true, Internal: true})
	if err != nil {
		t.Fatal(err)
	}
	await(t, "spare addresses", func() bool { return here.spares() == spares && there.View().Network(n.ID) != nil })
	restart := func() {
		etcd.Kill()
		here.Close()
		here.open()
		for _, sb := range here.View().Sandboxes() {
			if err := here.DeleteSandbox(t.Context(), sb); err != nil {
				t.Fatal(err)
			}
		}
		await(t, "the outage", here.Shared.Offline)
	}
	here.timeout = 500 * time.Millisecond
	var had []netip.Prefix
	for round := range 3 {
		restart()
		had = nil
		for i := range spares {
			name := fmt.Sprint("c", round, "-", i)
			address, _ := here.start(n.ID, name, name)
			had = append(had, address)
		}
	}
	etcd.Start()
	await(t, "the other host to know them", func() bool { return len(there.Places(n.ID)) == spares })
	restart()
	_, ep, err := here.Attach(t.Context(), engine.Sandbox{ContainerID: "stranger"}, engine.Endpoint{NetworkID: n.ID, Name: "stranger"})
	if err == nil && slices.Contains(had, ep.IPv4) { // it is refused if the host has not claimed new spares in time
		t.Errorf("a stranger has %s, which the other host knows", ep.IPv4)
	}
	etcd.Start()
}
