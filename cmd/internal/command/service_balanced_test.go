package command

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/docker/libnetwork/httpapi"
)

func TestBalancedTableFits(t *testing.T) {
	const vip = "fd00:1111:2222:3333:4444:5555:6666:7777"
	long := strings.Repeat("n", 63)
	services := []httpapi.BalancedService{{
		EndpointSummary: httpapi.EndpointSummary{Name: long, Network: long},
		Addresses:       []netip.Addr{netip.MustParseAddr(vip)},
		IngressPorts:    slices.Repeat([]httpapi.PortMapping{{HostPort: 8080, ContainerPort: 80}}, 20),
		ServiceStatus:   httpapi.ServiceStatus{Ready: 999, Members: make([]httpapi.ServiceMember, 1000)},
	}}
	table := balancedTable(services, false)
	for line := range strings.SplitSeq(table, "\n") {
		if width := utf8.RuneCountInString(line); width > 120 {
			t.Errorf("%d columns: %s", width, line)
		}
	}
	if !strings.Contains(table, vip+"   999/1000") {
		t.Errorf("the VIP or the backend count is truncated:\n%s", table)
	}
	if whole := balancedTable(services, true); strings.Count(whole, long) != 2 || strings.Count(whole, "8080->80/tcp") != 20 {
		t.Errorf("--no-trunc truncates:\n%s", whole)
	}
}
