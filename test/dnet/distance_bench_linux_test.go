package dnet

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/stats"
)

// BenchmarkGoalRoundTrips counts the round trips between hosts that a container's start and exit wait for, on each of three etcd
// members. It divides the time that "dnet run" takes longer between distant hosts by their round-trip time.
func BenchmarkGoalRoundTrips(b *testing.B) {
	// The goals are for medians, on etcd's leader and on the slowest follower. Single runs vary, because etcd queues a
	// linearizable read behind the one in flight.
	const maxOnLeader, maxOnFollower = 11, 13
	const roundTrip, runs = 100 * time.Millisecond, 15
	for b.Loop() {
		hosts, oneWay := newServingCluster(b), new(atomic.Int64)
		for i := range hosts {
			delayPort(b, hosts[i].segment, fmt.Sprint("port", i+1), oneWay)
		}
		var trips []float64
		for _, m := range hosts {
			var extra []time.Duration
			for range runs {
				var took [2]time.Duration
				for i, delay := range []time.Duration{0, roundTrip / 2} {
					oneWay.Store(int64(delay))
					time.Sleep(5 * roundTrip) // other hosts acknowledge the last exit
					start := time.Now()
					m.dnet("run", "--network", "app", "--", "true")
					took[i] = time.Since(start)
				}
				extra = append(extra, took[1]-took[0])
			}
			trips = append(trips, float64(stats.Median(extra))/float64(roundTrip))
		}
		oneWay.Store(0)
		leader, follower := slices.Min(trips), slices.Max(trips)
		b.ReportMetric(leader, "trips-leader")
		b.ReportMetric(follower, "trips-follower")
		if leader < 1 || leader > maxOnLeader || follower > maxOnFollower {
			b.Errorf("the hosts wait for %.1f round trips; want 1 to %d on the leader, and at most %d elsewhere", trips, maxOnLeader, maxOnFollower)
		}
	}
}

// delayPort delays the frames that a port of the segment receives from its host by oneWay nanoseconds, until the test ends.
// They pass through two TAP links, since not every kernel has netem.
func delayPort(b testing.TB, segment, port string, oneWay *atomic.Int64) {
	outer, inner := openTAP(b, segment, port+"-host"), openTAP(b, segment, port+"-lan")
	var group sync.WaitGroup
	group.Go(func() { relayFrames(outer, inner, oneWay) })
	group.Go(func() { relayFrames(inner, outer, new(atomic.Int64)) })
	run(b, segment, "ip", "link", "add", port+"-line", "up", "type", "bridge")
	run(b, segment, "ip", "link", "set", port+"-lan", "master", "segment", "up")
	run(b, segment, "ip", "link", "set", port+"-host", "master", port+"-line", "up")
	run(b, segment, "ip", "link", "set", port, "master", port+"-line")
	b.Cleanup(func() {
		run(b, segment, "ip", "link", "set", port, "master", "segment")
		if err := errors.Join(outer.Close(), inner.Close()); err != nil {
			b.Error(err)
		}
		group.Wait()
	})
}

// openTAP creates a TAP link, which lasts until the file is closed.
func openTAP(b testing.TB, namespace, name string) (tap *os.File) {
	err := kerneltest.Do(namespace, func() error {
		request, err := unix.NewIfreq(name)
		if err != nil {
			return err
		}
		fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		request.SetUint16(unix.IFF_TAP | unix.IFF_NO_PI)
		if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
			return errors.Join(err, unix.Close(fd))
		}
		tap = os.NewFile(uintptr(fd), name)
		return nil
	})
	if err != nil {
		b.Fatalf("create the TAP link %s: %v", name, err)
	}
	return tap
}

// relayFrames copies frames in order, each after the delay in nanoseconds, until from is closed.
func relayFrames(from, to *os.File, delay *atomic.Int64) {
	type frame struct {
		due  time.Time
		data []byte
	}
	queue := make(chan frame, 4096)
	go func() {
		defer close(queue)
		buffer := make([]byte, 1<<16)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			queue <- frame{time.Now().Add(time.Duration(delay.Load())), slices.Clone(buffer[:n])}
		}
	}()
	for f := range queue {
		time.Sleep(time.Until(f.due))
		_, _ = to.Write(f.data) // a link that is down drops it
	}
}
