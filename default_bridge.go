package libnetwork

import (
	"net"
	"strconv"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/netlabel"
	"github.com/docker/libnetwork/types"
)

// checkDefaultBridge returns an error if n is Docker's default network and its custom bridge does not exist. A custom
// bridge is any bridge other than docker0. Its name comes from Docker's --bridge option, which refers to a bridge that
// the operator has already created, so a missing bridge indicates a typo.
func checkDefaultBridge(n *cnm.Network) error {
	isDefault, _ := strconv.ParseBool(n.Options[netlabel.BridgeDefault]) // ignore the error: the bridge driver rejects values that are not booleans
	name := n.Options[netlabel.BridgeName]
	if n.Driver != "bridge" || !isDefault || name == "" || name == "docker0" {
		return nil
	}
	if _, err := net.InterfaceByName(name); err != nil {
		return types.ForbiddenErrorf("create network %q: bridge %q: does not exist; correct --bridge, or create the bridge first", n.Name, name)
	}
	return nil
}
