package dhcp_test

import (
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/ipams/dhcp"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/netstate"
)

// BenchmarkGoalRenewal: to ask again for a lease takes a few milliseconds, with the server's part.
func BenchmarkGoalRenewal(b *testing.B) {
	l, ctx := newLAN(b), b.Context()
	dnsmasq(b, l.far, "eth0", leaseFile(b), "--no-ping")
	host := must[kernel.Host](b)(kernel.Open(kernel.Options{HostNamespace: l.host, Instance: "speed"}))
	defer host.Close() //nolint:errcheck // nothing is open any more
	client := dhcp.New(host.Ports())
	lease := must[cnm.Lease](b)(client.Lease(ctx, cnm.Lease{Segment: cnm.Segment{Link: "eth0"}, ClientID: "speed", MAC: netstate.MAC{2, 0, 0, 0, 0, 9}}))
	var took []time.Duration
	for b.Loop() {
		begin := time.Now()
		lease = must[cnm.Lease](b)(client.Lease(ctx, lease))
		took = append(took, time.Since(begin))
	}
	slices.Sort(took)
	b.Logf("asking again took %s at least, %s in the middle, %s at most", took[0], took[len(took)/2], took[len(took)-1])
	if took[len(took)/2] > 50*time.Millisecond {
		b.Error("that is too long")
	}
}
