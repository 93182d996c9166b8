package bridge_test

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// throughput is what iperf3 measures from one namespace to a server in another, in bits
// per second, without the first second, in which a burst passes.
func throughput(t *testing.T, client, server, address string) float64 {
	t.Helper()
	inside := func(namespace string, args ...string) *exec.Cmd {
		return exec.CommandContext(t.Context(), "nsenter", append([]string{"--net=" + namespace, "iperf3"}, args...)...)
	}
	serving := inside(server, "--server", "--one-off", "--bind", address)
	fixture.OK(t, serving.Start())
	defer serving.Wait()         //nolint:errcheck // it ends by itself, or is killed
	defer serving.Process.Kill() //nolint:errcheck // it may have ended
	var report struct {
		End struct {
			Received struct {
				Rate float64 `json:"bits_per_second"`
			} `json:"sum_received"`
		} `json:"end"`
	}
	var said string
	for range 40 { // until the server listens
		out, err := inside(client, "--client", address, "--time", "2", "--omit", "1", "--json").CombinedOutput()
		said = fmt.Sprint(string(out), err)
		// That the connection was refused is in the report; the status is 0.
		if err == nil && json.Unmarshal(out, &report) == nil && report.End.Received.Rate > 0 {
			return report.End.Received.Rate
		}
		time.Sleep(50 * time.Millisecond)
	}
	t.Fatalf("iperf3: %s", said)
	return 0
}

// wantRate allows a tenth: headers count for the limit, and not for iperf3.
// A rate needs an idle machine, so scripts/steps runs the tests named TestBandwidthOf... last and alone.
func wantRate(t *testing.T, what string, want float64, client, server, address string) {
	t.Helper()
	got := throughput(t, client, server, address)
	t.Logf("%s: %.2f Mbit/s of %.2f", what, got/1e6, want/1e6)
	if got < want*0.9 || got > want*1.1 {
		t.Errorf("%s: %.2f Mbit/s, want %.2f", what, got/1e6, want/1e6)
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
	if _, err := exec.LookPath("iperf3"); err != nil {
		t.Fatal("iperf3 is needed: scripts/install-deps installs it")
	}
	w := fixture.NewWire(t)
	before := w.Picture(t)
	c := w.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork(driver, "n", "", fixture.OnWire(options...)...))
	a, epA := fixture.Place(t, c, n, "a", fixture.Limited("40M", "20M"))
	b, epB := fixture.Place(t, c, n, "b")
	wantRate(t, "ingress", 40e6, b.Key(), a.Key(), fixture.Address(epA).String())
	wantRate(t, "egress", 20e6, a.Key(), b.Key(), fixture.Address(epB).String())
	picture := w.Picture(t, a.Key())
	if strings.Count(picture, " limit dev ") != 2 {
		t.Errorf("want two limits:\n%s", picture)
	}
	// The container takes them off, and the host too.
	for _, place := range [][2]string{{a.Key(), "eth0"}, {w.Host, hostEnd(epA)}, {a.Key(), "ifb" + epA.ID()[:12]}} {
		_ = exec.Command("nsenter", "--net="+place[0], "tc", "qdisc", "del", "dev", place[1], "root").Run()
	}
	// The host's end gets its limit back by itself.
	if free := w.Picture(t, a.Key()); strings.Count(free, " limit dev ") > strings.Count(free, " limit dev "+hostEnd(epA)) {
		t.Errorf("still limited:\n%s", free)
	}
	fixture.OK(t, fixture.Repair(t.Context(), c))
	if after := w.Picture(t, a.Key()); after != picture {
		t.Errorf("before:\n%s\nafter the repair:\n%s", picture, after)
	}
	c.Stop()
	c = w.Open(t)
	if after := w.Picture(t, a.Key()); after != picture {
		t.Errorf("before:\n%s\nafter the restart:\n%s", picture, after)
	}
	wantRate(t, "ingress after repair and restart", 40e6, b.Key(), a.Key(), fixture.Address(epA).String())
	fixture.Empty(t, c)
	w.WantAsBefore(t, before)
}

func hostEnd(ep libnetwork.Endpoint) string { return fmt.Sprintf("veth%.11s", ep.ID()) }
