package libnetwork

import (
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/netlabel"
)

func TestDefaultBridgeMustExist(t *testing.T) {
	for _, c := range []struct {
		name, isDefault string
		refused         bool
	}{{"nosuchbridge", "true", true}, {"nosuchbridge", "false", false}, {"docker0", "true", false}, {"lo", "true", false}} {
		n := &cnm.Network{Driver: "bridge", Options: map[string]string{netlabel.BridgeName: c.name, netlabel.BridgeDefault: c.isDefault}}
		if err := checkDefaultBridge(n); (err != nil) != c.refused {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
