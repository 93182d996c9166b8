package ingress

import (
	"errors"
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
)

func TestAddressNeedsCurrentHosts(t *testing.T) {
	f := &Feature{Options: Options{Legacy: func() []string { return []string{"old"} }}}
	global, local := &cnm.Network{Scope: cnm.Global}, &cnm.Network{Scope: cnm.Local}
	everywhere, one := []cnm.PortBinding{{HostPort: 8080}}, []cnm.PortBinding{{HostPort: 8080, HostIP: netip.MustParseAddr("192.0.2.1")}}
	if err := f.checkAddresses(global, one); !errors.Is(err, cnm.Unsupported) {
		t.Errorf("one address beside an old host: %v", err)
	}
	if err := errors.Join(f.checkAddresses(global, everywhere), f.checkAddresses(local, one)); err != nil {
		t.Error(err)
	}
}
