package nodeport

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
)

// Of overlapping ranges, the first service has the common ports, and the second keeps the rest.
func TestOverlappingRanges(t *testing.T) {
	n, address := &cnm.Network{Name: "app"}, netip.MustParseAddr("192.0.2.1")
	span := func(host, port uint16, count int) cnm.PortBinding {
		return portKey{protocol: 6, port: host}.binding(port, count)
	}
	private := span(5000, 5000, 100)
	private.HostIP = address
	outcome := newContest([]service{
		{network: n, name: "first", ports: []cnm.PortBinding{span(1500, 80, 1), span(1501, 81, 1), private, span(5050, 5050, 100)}},
		{network: n, name: "second", ports: []cnm.PortBinding{span(1000, 3000, 1001), span(65000, 65000, 536)}},
	})
	ports, err := assignPorts(outcome)
	var got []string
	joined := joinRanges(ports)
	for _, key := range slices.SortedFunc(maps.Keys(joined), portKey.compare) {
		p := joined[key]
		got = append(got, fmt.Sprint(key.port, "+", p.count, " ", p.name, ":", p.port, p.addresses))
	}
	want := []string{
		"1000+500 second:3000 []", "1500+2 first:80 []", "1502+499 second:3502 []", "5000+50 first:5000 [192.0.2.1]", "5050+100 first:5050 []",
		"65000+536 second:65000 []",
	}
	if !slices.Equal(got, want) || err != nil {
		t.Errorf("got %q, %v", got, err)
	}
	if got := fmt.Sprint(outcome.conflicts()); !strings.HasPrefix(got, `[port 1500-1501/tcp is held by service "first.app"`) || strings.Count(got, "held") != 1 {
		t.Errorf("the conflicts are %s", got)
	}
	for port, want := range map[uint16]uint16{999: 0, 1499: 3499, 1501: 81, 2000: 4000, 2001: 0, 65535: 65535} {
		if p, _ := find(ports, portKey{protocol: 6, port: port}); p.port != want {
			t.Errorf("port %d leads to %d, want %d", port, p.port, want)
		}
	}
}
