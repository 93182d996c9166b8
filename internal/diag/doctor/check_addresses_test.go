package doctor

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

func TestSharedMACs(t *testing.T) {
	n, mac := &cnm.Network{ID: "n", Name: "shop", TunnelID: 1}, netstate.MAC{2, 0, 0, 0, 0, 1}
	remotes := cnm.Remotes{}.With("a", &cnm.RemoteEndpoint{Name: "twin", MAC: mac}).With("b", &cnm.RemoteEndpoint{Name: "other", MAC: netstate.MAC{2, 1}})
	records := cnm.NewRecords()
	records.Put(&cnm.Change{
		Networks:  []cnm.Pair[cnm.Network]{{Is: n}},
		Sandboxes: []cnm.Pair[cnm.Sandbox]{{Is: &cnm.Sandbox{ID: "s", ContainerID: "db"}}},
		Endpoints: []cnm.Pair[cnm.Endpoint]{{Is: &cnm.Endpoint{ID: "e", NetworkID: "n", SandboxID: "s", MAC: mac}}},
		Elsewhere: []cnm.Pair[cnm.RemoteEndpoints]{{Is: &cnm.RemoteEndpoints{NetworkID: "n", Endpoints: remotes}}},
	})
	const want = `container "db" has the MAC address 02:00:00:00:00:01 on network "shop", and so has "twin"`
	if got := sharedMACs(records.View(), n); len(got) != 1 || !strings.HasPrefix(got[0].message, want) {
		t.Errorf("got %+v", got)
	}
}
