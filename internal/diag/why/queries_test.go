package why

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
)

// The host's name server can be a container on another host. The trace of a query does not know such containers.
func TestQueryIntoATunnel(t *testing.T) {
	scene := new(diag.Scene)
	scene.Records.Networks = []*cnm.Network{{ID: "overlay"}}
	w := newQueryWalk(scene, diag.Options{}, nil, netip.MustParseAddr("10.9.0.53"))

	got := w.describeTunnel(netip.MustParseAddrPort("192.0.2.2:4788"))
	if !strings.Contains(got, "tunnelled to 192.0.2.2") {
		t.Errorf("the step is %q", got)
	}
}
