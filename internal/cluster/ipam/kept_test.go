package ipam

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/internal/cluster/liveness"
	"github.com/docker/libnetwork/internal/cluster/local"
	"github.com/docker/libnetwork/internal/cluster/store"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/ipams/builtin"
	"github.com/docker/libnetwork/internal/ipams/shared"
	"github.com/docker/libnetwork/internal/kernel/nokernel"
	"github.com/docker/libnetwork/internal/registry/providers"
	"github.com/docker/libnetwork/internal/util/faketime"
)

// newKeeper returns the Keeper of a host with one network, and the ID of that network's pool. The network keeps an address
// for the holder "db". No host has claimed that address, as after a restore, or when its host has left.
func newKeeper(t *testing.T, kept netip.Addr) (_ *Keeper, poolID string) {
	log := slog.New(slog.DiscardHandler)
	c := core.New(nokernel.Host{}, nil, log)
	c.LoadSelf(func(self *cnm.Self) { self.ID = "here" })

	host := &local.Host{Core: c, Drivers: &providers.Set{}}
	table := store.New(store.Options{Store: memory.New(), Local: host, Liveness: liveness.New(c.View(), nil, log), Log: log})
	pools, err := shared.New(table.Store(), func() (cnm.IPAM, error) { return builtin.New(builtin.Config{}) }, shared.Options{Node: "here"})
	if err != nil {
		t.Fatal(err)
	}

	_, space, spaceErr := pools.AddressSpaces(t.Context())
	pool, err := pools.RequestPool(t.Context(), cnm.PoolRequest{AddressSpace: space, Pool: netip.MustParsePrefix("10.0.0.0/24")})
	if err := errors.Join(spaceErr, err); err != nil {
		t.Fatal(err)
	}

	n := &cnm.Network{
		ID: "app", Name: "app", Scope: cnm.Global, Subnets4: []cnm.Subnet{{Pool: pool}},
		KeptNames: cnm.KeptNames{{Project: "shop", Names: []string{"db"}, Holder: "db", Addresses: []netip.Addr{kept}}},
	}
	n.IPAM.Driver = "default"
	c.Learn(&cnm.Change{Networks: []cnm.Pair[cnm.Network]{{Is: n}}})

	return New(pools, NewLedger(c, memory.New()), Options{Local: host, Table: table, Log: log}), pool.ID
}

func TestKeptAddressGoesOnlyToItsHeir(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		kept := netip.MustParseAddr("10.0.0.2")
		k, poolID := newKeeper(t, kept)
		request := func(holder string) netip.Addr {
			got, err := k.RequestAddress(t.Context(), cnm.AddressRequest{PoolID: poolID, Endpoint: "of-" + holder, Holder: holder})
			if err != nil {
				t.Fatalf("%s: %v", holder, err)
			}
			return got.Prefix.Addr()
		}

		if got := request("db"); got != kept {
			t.Errorf("the heir gets %s, want %s", got, kept)
		}

		k, poolID = newKeeper(t, kept)
		for i := range 5 {
			if holder := fmt.Sprint("web", i); request(holder) == kept {
				t.Errorf("%s gets the address that is kept for db", holder)
			}
		}
	})
}

func TestKeptAddressIsNotSetAsideForAnotherName(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		kept := netip.MustParseAddr("10.0.0.1")
		k, _ := newKeeper(t, kept)

		got, err := k.SetAside(t.Context(), k.Core.View().Network("app"), "web")
		if err != nil || len(got) != 1 || got[0] == kept {
			t.Errorf("web gets %v, %v; want one address, and not %s", got, err, kept)
		}
	})
}
