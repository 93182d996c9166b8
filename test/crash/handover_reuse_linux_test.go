package crash_test

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/config"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// TestHandoverReusesAddress checks that a neighbour and the host reach a runtime's container that got the addresses of another,
// even if the runtime announces nothing.
func TestHandoverReusesAddress(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t, config.OptionAnnounce(1, time.Second))
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", "", fixture.DualStack("10.9.0.0/24", "fd00:9::/64")...))
	neighbor, _ := fixture.Place(t, c, n, "neighbor")
	fixture.FreezeNeighbors(t, neighbor.Key(), "eth0")
	fixture.FreezeNeighbors(t, s.Host, "br-"+n.ID()[:12])
	for last := range byte(2) {
		name := fmt.Sprint("theirs", last)
		sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox(name, libnetwork.OptionHandover()))
		ep := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint(name, fixture.WithAddresses("10.9.0.200", "fd00:9::200", net.HardwareAddr{2, 0, 0, 0, 9, last})...))
		fixture.OK(t, ep.Join(sb))
		container := take(t, s, waits(t, c, ep), ep)
		fixture.Run(t, container, "ip", "address", "add", "fd00:9::200/64", "dev", "eth0", "nodad")
		for _, address := range fixture.BothAddresses(ep) {
			for who, from := range map[string]string{"the neighbour": neighbor.Key(), "the host": s.Host} {
				if err := kerneltest.Ping(from, address); err != nil {
					t.Fatalf("%s does not reach %s at %s: %v", who, name, address, err)
				}
			}
		}
		fixture.OK(t, sb.Delete())
	}
	fixture.OK(t, neighbor.Delete())
}
