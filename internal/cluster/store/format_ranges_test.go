package store

import (
	"testing"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cnm"
)

func TestServiceRangeKeepsOlderHostsOut(t *testing.T) {
	for end, refused := range map[uint16]bool{0: false, 2000: true} {
		table := &Table{}
		table.places = map[string]map[string]*cluster.RemoteEndpoint{"app": {"web": {IngressPorts: []cnm.PortBinding{{Port: 1000, PortEnd: end, HostPort: 1000}}}}}
		if err := table.AdmitsFormat(cnm.CanEgress.Format()); (err != nil) != refused {
			t.Errorf("ports up to %d: a host of format 4 gets %v", end, err)
		}
		if err := table.AdmitsFormat(cluster.Reads); err != nil {
			t.Error(err)
		}
	}
}
