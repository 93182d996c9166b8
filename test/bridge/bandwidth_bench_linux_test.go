package bridge_test

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// BenchmarkGoalBandwidth checks that a limited container reaches its rate, which needs an idle machine. It allows a tenth less,
// because headers count for the limit and not for iperf3.
func BenchmarkGoalBandwidth(b *testing.B) {
	for driver, features := range map[string][]kerneltest.Feature{
		"bridge":  {kerneltest.FeatureTBF},
		"macvlan": {kerneltest.FeatureTBF, kerneltest.FeatureIFB, kerneltest.FeatureMacvlan},
		"ipvlan":  {kerneltest.FeatureTBF, kerneltest.FeatureIFB, kerneltest.FeatureIPvlan},
	} {
		b.Run(driver, func(b *testing.B) {
			kerneltest.NeedFeature(b, features...)
			var options []string
			if driver != "bridge" {
				options = append(options, "parent=phys0")
			}
			c := fixture.NewWire(b).Open(b)
			n := fixture.Must[libnetwork.Network](b)(c.NewNetwork(driver, "n", "", fixture.OnWire(options...)...))
			limited, epLimited := fixture.Place(b, c, n, "limited", fixture.Limited("40M", "20M"))
			other, epOther := fixture.Place(b, c, n, "other")
			wantRate := func(direction string, want, got float64) {
				b.ReportMetric(got/1e6, direction+"-Mbit/s")
				if got < want*0.9 || got > want*1.1 {
					b.Errorf("%s: %.2f Mbit/s, want %.2f", direction, got/1e6, want/1e6)
				}
			}
			wantRate("ingress", 40e6, throughput(b, other.Key(), limited.Key(), fixture.Address(epLimited).String()))
			wantRate("egress", 20e6, throughput(b, limited.Key(), other.Key(), fixture.Address(epOther).String()))
			fixture.Empty(b, c)
		})
	}
}

// throughput is what iperf3 measures from one namespace to a server in another, in bits
// per second, without the first second, in which a burst passes.
func throughput(t testing.TB, client, server, address string) float64 {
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
	for range kerneltest.Poll(kerneltest.Limit) { // until the server listens
		out, err := inside(client, "--client", address, "--time", "2", "--omit", "1", "--json").CombinedOutput()
		said = fmt.Sprint(string(out), err)
		// That the connection was refused is in the report; the status is 0.
		if err == nil && json.Unmarshal(out, &report) == nil && report.End.Received.Rate > 0 {
			return report.End.Received.Rate
		}
	}
	t.Fatalf("iperf3: %s", said)
	return 0
}
