package deploy

import (
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/fixture/testhost"
	"github.com/docker/libnetwork/test/stats"
)

// copyWithDelay copies a stream until it ends, and delays each block. Not every kernel has netem.
func copyWithDelay(to io.WriteCloser, from io.Reader, delay time.Duration) {
	type block struct {
		data []byte
		due  time.Time
	}
	inFlight := make(chan block, 1024)

	go func() {
		defer close(inFlight)
		for {
			data := make([]byte, 32<<10)
			n, err := from.Read(data)
			if err != nil {
				return
			}
			inFlight <- block{data: data[:n], due: time.Now().Add(delay)}
		}
	}()

	for next := range inFlight {
		<-time.After(time.Until(next.due))
		_, _ = to.Write(next.data) // the other direction reports a broken connection
	}
	_ = to.Close() // likewise
}

// relaySSH returns a port of the router that leads to a host's sshd, and adds a round trip time.
func relaySSH(t testing.TB, h *host, roundTrip time.Duration) int {
	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.ParseIP(testhost.Router)})
	check(t, err)

	var relays sync.WaitGroup
	t.Cleanup(func() {
		check(t, listener.Close())
		relays.Wait()
	})

	relays.Go(func() {
		for near, err := listener.Accept(); err == nil; near, err = listener.Accept() {
			far, err := net.Dial("tcp", net.JoinHostPort(h.Address(), "22"))
			if err != nil {
				t.Error(err, near.Close())
				continue
			}
			relays.Go(func() { copyWithDelay(far, near, roundTrip/2) })
			relays.Go(func() { copyWithDelay(near, far, roundTrip/2) })
		}
	})

	return listener.Addr().(*net.TCPAddr).Port
}

// BenchmarkGoalReleaseFromLaptop releases a one-line change to an image of 300 MB on two hosts, in turn from the first
// host and from a laptop that is 50 ms away. With -short, the image is too small for the limits.
func BenchmarkGoalReleaseFromLaptop(b *testing.B) {
	const timeLimit, megabytesLimit, turns = 2, 5, 3
	const roundTrip = 50 * time.Millisecond

	size := 300
	if testing.Short() {
		size = 20
	}

	onHost := project{fleet: newFleet(b, 2), t: b, name: "layers"}
	first := onHost.fleet[0]
	installBuildx(b, first) // the old builder uploads the whole context each time
	image(b, first, "box", "one")
	onHost.place("host1 web", "host2 web")

	var lines []string
	for _, h := range onHost.fleet {
		lines = append(lines, fmt.Sprintf("%s=ssh://%s:%d web", h.Name, testhost.Router, relaySSH(b, h, roundTrip)))
	}
	onLaptop := checkOut(b, newLaptop(b, onHost.fleet), "alice", "layers", lines...)

	var version int
	release := func(p project) (seconds float64) {
		version++
		began := time.Now()
		p.run(fmt.Sprintf("echo %d >version; DOCKER_BUILDKIT=1 dnet compose up --build --yes", version))
		seconds = time.Since(began).Seconds()
		onHost.each("docker exec layers-web-1 cat /version", fmt.Sprintf("%d|%[1]d", version))

		return seconds
	}
	countMegabytes := func() float64 {
		count, err := strconv.ParseFloat(onLaptop.run("cd /sys/class/net/eth0/statistics; echo $(($(cat rx_bytes) + $(cat tx_bytes)))"), 64)
		check(b, err)

		return count / 1e6
	}

	// The first release of each side fills the builder's cache of its context.
	onHost.run(fmt.Sprintf("head -c %d000000 /dev/urandom >libraries", size))
	onLaptop.run(`ssh host1 "cat '/var/lib/my projects/layers/libraries'" >libraries`)
	release(onHost)
	release(onLaptop)

	var ratios []float64
	var megabytes float64
	for b.Loop() {
		for range turns {
			fromHost := release(onHost)
			before := countMegabytes()
			fromLaptop := release(onLaptop)

			b.Logf("%.1f s from the host, %.1f s from the laptop", fromHost, fromLaptop)
			ratios = append(ratios, fromLaptop/fromHost)
			megabytes = max(megabytes, countMegabytes()-before)
		}
	}

	ratio := stats.Median(ratios)
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(ratio, "time-ratio")
	b.ReportMetric(megabytes, "MB")
	if !testing.Short() && (ratio > timeLimit || megabytes > megabytesLimit) {
		b.Errorf("takes %.2f of the time from a host, and passes %.1f MB; the limits are %d and %d",
			ratio, megabytes, timeLimit, megabytesLimit)
	}
}
