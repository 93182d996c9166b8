package dhcp_test

import (
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/ipams/dhcp"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
)

// BenchmarkRenewal measures the renewal of a lease, with the server's part.
func BenchmarkRenewal(b *testing.B) {
	l, ctx := newLAN(b), b.Context()
	dnsmasq(b, l.far, "eth0", leaseFile(b), "--no-ping")
	host := fixture.Must[kernel.Host](b)(kernel.Open(kernel.Options{HostNamespace: l.host, Instance: "speed"}))
	defer host.Close() //nolint:errcheck // nothing is open any more
	client := dhcp.New(host.Ports())
	lease := fixture.Must[cnm.Lease](b)(client.Lease(ctx, cnm.Lease{Segment: cnm.Segment{Link: "eth0"}, ClientID: "speed", MAC: netstate.MAC{2, 0, 0, 0, 0, 9}}))
	for b.Loop() {
		lease = fixture.Must[cnm.Lease](b)(client.Lease(ctx, lease))
	}
}
