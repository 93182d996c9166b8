package egress

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/fixture"
)

// The kernel delivers logged packets in batches, so a job's last ones arrive after its deletion.
func TestFlowsOfJobsThatEndAtOnce(t *testing.T) {
	const jobs, firstPort = 8, 1000

	for _, brNetfilter := range []string{"0", "1"} {
		t.Run("br_netfilter="+brNetfilter, func(t *testing.T) {
			s := newSite(t, "")
			fixture.Run(t, s.Host, "sysctl", "-q", "net.bridge.bridge-nf-call-iptables="+brNetfilter, "net.bridge.bridge-nf-call-ip6tables="+brNetfilter)
			s.engine.Flows.Enable()
			db := s.add("db", "db")
			isDenied := map[netip.Addr]bool{db.Addresses()[0]: false, remote()[0]: false, hostAddresses()[0]: true, addresses(private4)[0]: true}

			ended, wanted := make([]*engine.Container, jobs), make([][]string, jobs)
			for i := range ended {
				ended[i] = fixture.Must[*engine.Container](t)(s.engine.AddContainer(t.Context(), "job", engine.WithNetwork(s.network), engine.WithEgress("all", "name=db")))
				for address, denied := range isDenied {
					for _, protocol := range []string{"tcp", "udp"} {
						to := netip.AddrPortFrom(address, uint16(firstPort+i))
						wanted[i] = append(wanted[i], fmt.Sprint(to, " ", protocol, " ", denied))

						// Nothing listens, so each TCP connection is refused.
						if conn, err := ended[i].DialContext(t.Context(), protocol, to.String()); err == nil {
							fixture.Must[int](t)(conn.Write([]byte{1}))
							fixture.OK(t, conn.Close())
						}
					}
				}
				fixture.OK(t, ended[i].Delete(t.Context()))
			}

			for i, job := range ended {
				var got []string
				for _, f := range fixture.Must[[]engine.Flow](t)(job.Flows(t.Context())) {
					got = append(got, fmt.Sprint(netip.AddrPortFrom(f.To.Address, f.Port), " ", f.Protocol, " ", f.IsDenied()))
				}

				slices.Sort(got)
				if slices.Sort(wanted[i]); !slices.Equal(got, wanted[i]) {
					t.Errorf("job %d: the flows are %q, want %q", i, got, wanted[i])
				}
			}
		})
	}
}
