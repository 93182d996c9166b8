package remote

import (
	"errors"

	"github.com/docker/libnetwork/internal/plugin"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// Node is a node of the cluster.
type Node = protocol.NodeDiscoveryData

// answered reports whether err is an error reply from the plugin, rather than a transport failure. If so, the call had
// no effect, and the same call will fail again.
func answered(err error) bool {
	var said *plugin.Error
	return errors.As(err, &said) || errors.Is(err, plugin.NotImplemented)
}

// ignoreNotImplemented returns nil if err means that the plugin lacks the method, and err otherwise.
func ignoreNotImplemented(err error) error {
	if errors.Is(err, plugin.NotImplemented) {
		return nil
	}
	return err
}
