package doctor

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/survey"
)

func TestNeighbors(t *testing.T) {
	for name, c := range map[string]struct {
		networks, containers, remote int
		limit                        string
		table                        survey.NeighborTable
		want                         string
	}{
		"31 fit":                {networks: 1, containers: 31, limit: "1024"},
		"40 do not":             {networks: 1, containers: 40, limit: "1024", want: httpapi.LevelWarning},
		"40 on two networks":    {networks: 2, containers: 40, limit: "1024"},
		"peers on other hosts":  {networks: 1, containers: 10, remote: 100, limit: "1024", want: httpapi.LevelWarning},
		"a raised limit":        {networks: 1, containers: 255, limit: "65536"},
		"nearly full":           {limit: "1024", table: survey.NeighborTable{Entries: 900}, want: httpapi.LevelWarning},
		"overflowing":           {limit: "1024", table: survey.NeighborTable{Entries: 1024, Overflows: 3}, want: httpapi.LevelError},
		"raised after overflow": {limit: "65536", table: survey.NeighborTable{Entries: 1560, Overflows: 3}, want: httpapi.LevelInfo},
		"unknown limit, few":    {networks: 1, containers: 31, want: httpapi.LevelInfo},
		"unknown limit, many":   {networks: 1, containers: 40, want: httpapi.LevelInfo},
	} {
		var records engine.Records
		for i := range c.containers {
			id := fmt.Sprint(i)
			records.Endpoints = append(records.Endpoints, &cnm.Endpoint{ID: id, SandboxID: id, NetworkID: fmt.Sprint(i % c.networks), IPv4: netip.MustParsePrefix("10.0.0.2/16")})
		}
		machine := &survey.Report{Sysctls: map[string]string{diag.KeyThresh4: c.limit, diag.KeyThresh6: c.limit}, ARP: c.table}
		x := &examination{Scene: diag.NewScene(records, machine, "nftables"), remoteEndpoints: map[string]int{"0": c.remote}}
		got, levels := x.checkNeighbors(), ""
		for _, one := range got {
			levels += one.level
		}
		if levels != c.want {
			t.Errorf("%s: got %+v, want the level %q", name, got, c.want)
		}
	}
}
