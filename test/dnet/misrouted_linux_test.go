package dnet

import (
	"errors"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// TestForeignRouteSendsNothingInClear has another program route the hosts' tunnel addresses to the uplink, as a VPN client may.
// Only the firewall then keeps the frames of an encrypted network off the wire.
func TestForeignRouteSendsNothingInClear(t *testing.T) {
	beside(t, 2)
	p := newPair(t)
	one, two := p.both[0], p.both[1]
	ping := func() error { return kerneltest.PingWithin(p.keys[1], p.addresses[0][0], 300*time.Millisecond) }
	one.await("the other container", ping, one.daemon.log)

	two.stop(syscall.SIGKILL) // or it would repair what follows
	run(t, two.host, "ip", "-6", "route", "add", netstate.EncryptedHosts().String(), "via", "2001:db8::1", "table", "7")
	run(t, two.host, "ip", "-6", "rule", "add", "priority", "0", "table", "7")
	if ping() == nil {
		t.Error("the frames still pass through WireGuard")
	}
	wantNothingInClear(t, p.wires, "with a foreign route")

	run(t, two.host, "nft", "flush", "ruleset")
	two.await("the route to take effect without the firewall", func() error {
		err := ping()
		if p.wires[0].Datagram(4788) == nil {
			return errors.Join(errors.New("no frame arrives"), err)
		}
		return nil
	}, one.daemon.log)
	run(t, two.host, "ip", "-6", "rule", "delete", "priority", "0", "table", "7")
}
