package kernel

import (
	"maps"
	"testing"

	"github.com/docker/libnetwork/internal/netstate"
)

func TestReportsRoundTrip(t *testing.T) {
	from, counts := netstate.MAC{2, 0, 0, 0, 0, 1}, make(map[netstate.ServicePort]uint32)
	for port := range uint16(countsPerReport + 2) {
		counts[netstate.ServicePort{Port: 8000 + port/2, IPv6: port%2 == 1}] = uint32(port) << 20
	}

	got := make(map[netstate.ServicePort]uint32)
	for _, message := range encodeReports(from, counts) {
		report, is := decodeReport(message)
		if !is || report.From != from {
			t.Fatalf("a report is read as %v, %t", report, is)
		}
		maps.Copy(got, report.Counts)

		for length := range len(message) {
			if cut, _ := decodeReport(message[:length]); len(cut.Counts) != max(0, length-arpLength)/countLength {
				t.Fatalf("the first %d bytes have %d counts", length, len(cut.Counts))
			}
		}
	}
	if !maps.Equal(got, counts) {
		t.Errorf("the counts arrive as %v, want %v", got, counts)
	}

	if _, is := decodeReport(newTunnelARP(arpRequest, from)); is {
		t.Error("a probe is read as a report")
	}
}
