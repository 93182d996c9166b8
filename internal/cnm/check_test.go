package cnm

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
)

func TestPortsMergeInAnyOrder(t *testing.T) {
	want := []PortBinding{
		{Protocol: 6, Port: 80, PortEnd: 179, HostPort: 8000},
		{Protocol: 17, Port: 80, PortEnd: 179, HostPort: 8000},
		{Protocol: 6, Port: 80, PortEnd: 179, HostPort: 8100},
		{Protocol: 6, Port: 180, PortEnd: 189, HostPort: 8200, HostIP: netip.IPv6Loopback()},
		{Protocol: 6, Port: 181, PortEnd: 189, HostPort: 8201},
		{Protocol: 6, Port: 190, HostPort: 8210, Held: true},
		{Protocol: 17, Port: 65530, PortEnd: 65535, HostPort: 1},
	}
	for seed := range uint64(20) {
		given := singlePorts(want)
		rand.New(rand.NewPCG(seed, 0)).Shuffle(len(given), func(i, j int) { given[i], given[j] = given[j], given[i] })
		got, err := checkPorts(given)
		if err != nil || len(got) != len(want) || slices.ContainsFunc(want, func(b PortBinding) bool { return !slices.Contains(got, b) }) {
			t.Fatalf("seed %d: got %d bindings, want %d: %v", seed, len(got), len(want), err)
		}
	}
}

func TestPortsThatDoNotMerge(t *testing.T) {
	for name, given := range map[string][]PortBinding{
		"apart":              {{Port: 443, HostPort: 443}, {Port: 80, HostPort: 80}},
		"twice":              {{Port: 80, HostPort: 80}, {Port: 80, HostPort: 80}},
		"any host port":      {{Port: 81}, {Port: 80}},
		"any, and then one":  {{Port: 80}, {Port: 81, HostPort: 1}},
		"a choice":           {{Port: 81, HostPort: 81, HostPortEnd: 90}, {Port: 80, HostPort: 80, HostPortEnd: 90}},
		"crossed":            {{Port: 81, HostPort: 80}, {Port: 80, HostPort: 81}},
		"past the last port": {{Port: 81}, {Port: 80, HostPort: 65535}},
	} {
		given[0].Protocol, given[1].Protocol = 6, 6
		if got, err := checkPorts(given); err != nil || !slices.Equal(got, given) {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
	}
}
