package dnet

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/fixture/testhost"
	"github.com/docker/libnetwork/test/stats"
)

// BenchmarkGoalFrozenMember times "dnet run" on the other hosts while the disk of one of three etcd members hangs: first the
// leader's, then a follower's. The first start follows the freeze at once, so it has to notice it. A fourth host has no member.
// It needs programs with the intervals of a release.
func BenchmarkGoalFrozenMember(b *testing.B) {
	const starts, slowest, maxRatio = 50, 5 * time.Second, 2
	for b.Loop() {
		hosts, disks := newClusterOnDisks(b, 4)
		healthy := stats.Median(timeStarts(hosts, starts))
		b.ReportMetric(healthy.Seconds()*1000, "ms-healthy")
		var left *machine // all hosts have left its member, so its disk would matter to none
		for _, role := range []string{"leader", "follower"} {
			sick := slices.IndexFunc(hosts[:3], func(m *machine) bool { return m != left && (m.etcdMetric("is_leader") == 1) == (role == "leader") })
			if sick < 0 {
				b.Fatalf("etcd has no %s", role)
			}
			fixture.OK(b, disks[sick].Hang(b))
			took := timeStarts(slices.Delete(slices.Clone(hosts), sick, sick+1), starts)
			fixture.OK(b, disks[sick].Resume())
			b.Logf("the %s's disk hangs; the first starts take %v", role, took[:6])
			worst, ratio := slices.Max(took), float64(stats.Median(took))/float64(healthy)
			b.ReportMetric(worst.Seconds(), "s-slowest-"+role)
			b.ReportMetric(ratio, "x-median-"+role)
			if worst > slowest || ratio > maxRatio {
				b.Errorf("the slowest start takes %v, and the median %.1f times the healthy one; want at most %v and %d", worst, ratio, slowest, maxRatio)
			}
			left = hosts[sick]
			awaitCatchUp(b, left, hosts[(sick+1)%3])
		}
	}
}

// newClusterOnDisks returns hosts that each have a disk, and a container in the network app. The first three are the etcd members.
func newClusterOnDisks(b *testing.B, count int) (hosts []*machine, disks []*testhost.Disk) {
	hosts = newHosts(b, count, func(m *machine) { disks = append(disks, m.scratch.NewDisk(b)) })
	line := joinLine(b, hosts[0].dnet("cluster", "init"))
	for i, m := range hosts[1:] {
		m.dnet(line...)
		if i == 1 {
			m.keep(3)
		}
	}
	hosts[0].dnet("network", "create", "--driver", "overlay", "app")
	for i, m := range hosts {
		m.connect("app", fmt.Sprint("resident", i)) // so every start waits for this host's acknowledgement
	}
	hosts[0].settle()
	return hosts, disks
}

// timeStarts runs a container on each host in turn.
func timeStarts(hosts []*machine, count int) (took []time.Duration) {
	for i := range count {
		start := time.Now()
		hosts[i%len(hosts)].dnet("run", "--network", "app", "--", "true")
		took = append(took, time.Since(start).Round(time.Millisecond/10))
	}
	return took
}

// awaitCatchUp waits until a thawed member applies new writes again. Until then a second fault would stop all writes. A former
// leader takes far longer than a follower.
func awaitCatchUp(b *testing.B, thawed, healthy *machine) {
	began := time.Now()
	for range 2 {
		thawed.settle() // it writes
		index := healthy.etcdMetric("proposals_applied_total")
		thawed.awaitFor(4*kerneltest.Limit, "the member to catch up", func() error {
			if applied := thawed.etcdMetric("proposals_applied_total"); applied < index {
				return fmt.Errorf("it has applied %.0f of %.0f entries", applied, index)
			}
			return nil
		}, thawed.daemon.log)
	}
	b.Logf("its member catches up in %v", time.Since(began))
}

// etcdMetric returns a metric of the host's member, by its name after "etcd_server_".
func (m *machine) etcdMetric(name string) float64 {
	m.t.Helper()
	dir := membership.Directory(filepath.Join(m.folder, "data", "cluster"))
	host, err := dir.Load()
	fixture.OK(m.t, err)
	configuration, err := dir.TLS()
	fixture.OK(m.t, err)
	configuration.NextProtos = []string{"http/1.1"}
	dial := func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		err = kerneltest.Do(m.host, func() (err error) {
			conn, err = new(net.Dialer).DialContext(ctx, network, address)
			return err
		})
		return conn, err
	}
	client := http.Client{Timeout: kerneltest.Limit, Transport: &http.Transport{TLSClientConfig: configuration, DialContext: dial, DisableKeepAlives: true}}
	reply, err := client.Get(fmt.Sprintf("https://%s:%d/metrics", host.Address, membership.StorePort))
	fixture.OK(m.t, err)
	defer reply.Body.Close() //nolint:errcheck // read only
	_, rest, _ := strings.Cut(read(m.t, reply.Body), "\netcd_server_"+name+" ")
	text, _, _ := strings.Cut(rest, "\n")
	value, err := strconv.ParseFloat(text, 64)
	fixture.OK(m.t, err)
	return value
}
