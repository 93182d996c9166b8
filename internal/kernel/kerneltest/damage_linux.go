package kerneltest

import (
	"context"
	"testing"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"

	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/rtnl"
)

// DeleteLink deletes a link as another program would, bypassing the kernel.Host that created it.
func DeleteLink(namespace, name string) error {
	return Do(namespace, func() error {
		conn, err := rtnl.Dial()
		if err != nil {
			return err
		}
		defer conn.Close() //nolint:errcheck // nothing to lose
		var link rtnl.Link
		if err := conn.Execute(context.Background(), rtnl.GetLink(name, &link)); err != nil {
			return err
		}
		return conn.Execute(context.Background(), rtnl.DeleteLink(link.Index))
	})
}

// flushFirewall empties nftables as another program would.
func flushFirewall(t testing.TB, host kernel.Host) {
	t.Helper()
	err := Do(host.Namespaces().HostPath(), func() error {
		conn, err := nftables.New()
		if err != nil {
			return err
		}
		conn.FlushRuleset()
		return conn.Flush()
	})
	if err != nil {
		t.Fatal(err)
	}
}

// foreignPairs creates unmarked veth pairs, as another program would. Each pair's ends are called name and name-far.
func foreignPairs(t testing.TB, host kernel.Host, names ...string) {
	t.Helper()
	err := Do(host.Namespaces().HostPath(), func() error {
		for _, name := range names {
			pair := &netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: name}, PeerName: name + "-far"}
			if err := netlink.LinkAdd(pair); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
