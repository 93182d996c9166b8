package libnetwork

import (
	"net"
	"strconv"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/netlabel"
	"github.com/docker/libnetwork/types"
)

// checkDefaultBridge rejects Docker's default network if its bridge does not exist, unless that is docker0. Docker's
// --bridge option names a bridge created by the operator, so a missing one is a typo.
func checkDefaultBridge(n *cnm.Network) error {
	isDefault, _ := strconv.ParseBool(n.Options[netlabel.BridgeDefault]) // the driver refuses other values
	name := n.Options[netlabel.BridgeName]
	if n.Driver != "bridge" || !isDefault || name == "" || name == "docker0" {
		return nil
	}
	if _, err := net.InterfaceByName(name); err != nil {
		return types.ForbiddenErrorf("create network %q: bridge %q: does not exist; correct --bridge, or create the bridge first", n.Name, name)
	}
	return nil
}
