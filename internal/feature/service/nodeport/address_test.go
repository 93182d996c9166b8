package nodeport

import (
	"errors"
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
)

func TestAddressNeedsCurrentHosts(t *testing.T) {
	records := cnm.NewRecords()
	records.Put(&cnm.Change{Cluster: &cnm.Cluster{Legacy: []string{"old"}}})
	v := records.View()
	global, local := &cnm.Network{Scope: cnm.Global}, &cnm.Network{Scope: cnm.Local}
	everywhere, one := []cnm.PortBinding{{HostPort: 8080}}, []cnm.PortBinding{{HostPort: 8080, HostIP: netip.MustParseAddr("192.0.2.1")}}
	if err := checkAddresses(v, global, one); !errors.Is(err, cnm.Unsupported) {
		t.Errorf("one address beside an old host: %v", err)
	}
	if err := errors.Join(checkAddresses(v, global, everywhere), checkAddresses(v, local, one)); err != nil {
		t.Error(err)
	}
}
