package store

import (
	"errors"
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

func TestAdmitsLegacy(t *testing.T) {
	for name, c := range map[string]struct {
		reach   *cluster.Reach
		address netip.Addr
		refused bool
	}{
		"older hosts":  {},
		"1:1 NAT":      {reach: &cluster.Reach{Translated: true}},
		"NAT":          {reach: &cluster.Reach{NAT: true}, refused: true},
		"private port": {address: netip.MustParseAddr("127.0.0.1"), refused: true},
	} {
		table := &Table{others: map[string]cluster.Host{"a": {Reach: c.reach}}}
		table.places = map[string]map[string]*cluster.RemoteEndpoint{"app": {"web": {IngressPorts: []cnm.PortBinding{{HostIP: c.address, HostPort: 8080}}}}}
		if err := table.AdmitsLegacy(); errors.Is(err, cnm.Forbidden) != c.refused {
			t.Errorf("%s: %v", name, err)
		}
	}
}
