package policy

import (
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
)

// The policies of a further network close the ports of a service that enters by a network with one interface. The
// connect must wait for that, as it does for the gateway network's filter.
func TestJoinChangesServicesOfOneInterface(t *testing.T) {
	for option, want := range map[string][]string{"true": {"admin", "shop"}, "false": nil} {
		v := cnm.NewRecords().View().With(&cnm.Change{
			Networks: []cnm.Pair[cnm.Network]{
				{Is: &cnm.Network{ID: "shop", Driver: "overlay", Options: map[string]string{cnm.OptOneInterface: option}}},
				{Is: &cnm.Network{ID: "admin", Driver: "overlay"}},
			},
			Sandboxes: []cnm.Pair[cnm.Sandbox]{{Is: &cnm.Sandbox{ID: "web"}}},
			Endpoints: []cnm.Pair[cnm.Endpoint]{{Is: &cnm.Endpoint{ID: "first", NetworkID: "shop", SandboxID: "web"}}},
		})
		join := &cnm.Change{Endpoints: []cnm.Pair[cnm.Endpoint]{{Is: &cnm.Endpoint{ID: "second", NetworkID: "admin", SandboxID: "web"}}}}
		if got := ChangedForServices(v.With(join), join); !slices.Equal(got, want) {
			t.Errorf("with one_interface=%s, the join changes the services of %q, want %q", option, got, want)
		}
	}
}
