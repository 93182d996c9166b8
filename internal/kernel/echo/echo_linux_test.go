package echo_test

import (
	"net/netip"
	"os/exec"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/echo"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

func TestMain(m *testing.M) { kerneltest.Main(m) }

// TestAsk: many are asked at once, by both versions of IP, with packets of each length. One that is silent costs the
// others nothing.
func TestAsk(t *testing.T) {
	lan := kerneltest.NewLan(t)
	var requests []echo.Request
	for i := range 64 {
		for _, size := range []int{0, 1500} {
			requests = append(requests, echo.Request{To: netip.AddrFrom4([4]byte{127, 0, 0, byte(i + 1)}), Size: size})
		}
	}
	start := time.Now()
	trips, err := echo.Ask(t.Context(), lan.Host, requests)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d requests took %v", len(requests), time.Since(start))
	for i, trip := range trips {
		if trip <= 0 || trip > time.Since(start) {
			t.Errorf("%+v: answered after %v", requests[i], trip)
		}
	}
	const narrow = "table inet narrow { chain in { type filter hook prerouting priority -500; meta length 1500-65535 drop; }; }"
	if err := kerneltest.Do(lan.Neighbor, func() error { return exec.Command("nft", narrow).Run() }); err != nil {
		t.Fatal(err)
	}
	four, six := netip.MustParseAddr(kerneltest.NeighborIPv4), netip.MustParseAddr(kerneltest.NeighborIPv6)
	requests = []echo.Request{{To: four, Size: 1499}, {To: six, Size: 1499}, {To: four, Size: 1500}, {To: six, Size: 1500}}
	start = time.Now()
	if trips, err = echo.Ask(t.Context(), lan.Host, requests); err != nil {
		t.Fatal(err)
	}
	if took := time.Since(start); took < echo.Limit || took > kerneltest.Limit {
		t.Errorf("two that are silent took %v", took)
	}
	for i, trip := range trips {
		if answered := requests[i].Size < 1500; answered != (trip != 0) {
			t.Errorf("%+v: %v", requests[i], trip)
		}
	}
	if _, err := echo.Ask(t.Context(), "/nowhere", requests); err == nil {
		t.Error("a namespace that is not there: no error")
	}
}
