package bridge_test

import (
	"fmt"
	"io"
	"net"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// transfer sends bytes by TCP from one namespace to an address in another, and returns the time until the last one has arrived.
func transfer(t *testing.T, size int64, client, server, address string) time.Duration {
	t.Helper()
	var listener net.Listener
	var from net.Conn
	fixture.OK(t, kerneltest.Do(server, func() (err error) { listener, err = net.Listen("tcp", net.JoinHostPort(address, "0")); return err }))
	defer listener.Close() //nolint:errcheck // nothing to lose
	fixture.OK(t, kerneltest.Do(client, func() (err error) {
		from, err = net.DialTimeout("tcp", listener.Addr().String(), kerneltest.Limit)
		return err
	}))
	defer from.Close() //nolint:errcheck // the receiver counts the bytes
	to := fixture.Must[net.Conn](t)(listener.Accept())
	defer to.Close() //nolint:errcheck // read only
	start, sent := time.Now(), make(chan error, 1)
	fixture.OK(t, to.SetDeadline(start.Add(kerneltest.Limit)))
	go func() { _, err := from.Write(make([]byte, size)); sent <- err }()
	fixture.Must[int64](t)(io.CopyN(io.Discard, to, size))
	took := time.Since(start)
	fixture.OK(t, <-sent)
	return took
}

// wantLimit checks that the kernel has a limit with the rate, in bits per second, and that data is no faster than that. A busy
// machine can only slow the transfer down. BenchmarkGoalBandwidth checks that the rate is reached.
func wantLimit(t *testing.T, what, picture string, rate int64, client, server, address string) {
	t.Helper()
	found := regexp.MustCompile(fmt.Sprintf(` limit dev .* rate %d burst (\d+)`, rate)).FindStringSubmatch(picture)
	if found == nil {
		t.Fatalf("%s: no limit of %d bit/s:\n%s", what, rate, picture)
	}
	burst := fixture.Must[int64](t)(strconv.ParseInt(found[1], 10, 64))
	size := rate / 8 // for one second
	if burst > size/2 {
		t.Errorf("%s: a burst of %d bytes defeats a limit of %d bit/s", what, burst, rate)
	}
	got := float64(8*size) / transfer(t, burst+size, client, server, address).Seconds()
	t.Logf("%s: %.2f Mbit/s of %.2f", what, got/1e6, float64(rate)/1e6)
	if got > float64(rate)*1.1 {
		t.Errorf("%s: %.2f Mbit/s, want at most %.2f", what, got/1e6, float64(rate)/1e6)
	}
}

func TestBandwidthOfBridge(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureTBF)
	testBandwidth(t, "bridge")
}

func TestBandwidthOfMacvlan(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan, kerneltest.FeatureTBF, kerneltest.FeatureIFB)
	testBandwidth(t, "macvlan", "parent=phys0")
}

func TestBandwidthOfIPvlan(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureIPvlan, kerneltest.FeatureTBF, kerneltest.FeatureIFB)
	testBandwidth(t, "ipvlan", "parent=phys0")
}

func testBandwidth(t *testing.T, driver string, options ...string) {
	w := fixture.NewWire(t)
	before := w.Picture(t)
	c := w.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork(driver, "n", "", fixture.OnWire(options...)...))
	a, epA := fixture.Place(t, c, n, "a", fixture.Limited("40M", "20M"))
	b, epB := fixture.Place(t, c, n, "b")
	picture := w.Picture(t, a.Key())
	wantLimit(t, "ingress", picture, 40e6, b.Key(), a.Key(), fixture.Address(epA).String())
	wantLimit(t, "egress", picture, 20e6, a.Key(), b.Key(), fixture.Address(epB).String())
	if strings.Count(picture, " limit dev ") != 2 {
		t.Errorf("want two limits:\n%s", picture)
	}
	unlimit := func(namespace, link string) {
		_ = exec.Command("nsenter", "--net="+namespace, "tc", "qdisc", "del", "dev", link, "root").Run() // not each driver has each link
	}
	unlimit(a.Key(), "eth0")
	unlimit(a.Key(), "ifb"+epA.ID()[:12])
	if free := w.Picture(t, a.Key()); strings.Count(free, " limit dev ") > strings.Count(free, " limit dev "+hostEnd(epA)) {
		t.Errorf("still limited:\n%s", free)
	}
	unlimit(w.Host, hostEnd(epA)) // last, because the daemon sees this one and repairs the whole sandbox
	fixture.OK(t, fixture.Repair(t.Context(), c))
	if after := w.Picture(t, a.Key()); after != picture {
		t.Errorf("before:\n%s\nafter the repair:\n%s", picture, after)
	}
	c.Stop()
	c = w.Open(t)
	if after := w.Picture(t, a.Key()); after != picture {
		t.Errorf("before:\n%s\nafter the restart:\n%s", picture, after)
	}
	wantLimit(t, "ingress after repair and restart", picture, 40e6, b.Key(), a.Key(), fixture.Address(epA).String())
	fixture.Empty(t, c)
	w.WantAsBefore(t, before)
}

func hostEnd(ep libnetwork.Endpoint) string { return fmt.Sprintf("veth%.11s", ep.ID()) }
