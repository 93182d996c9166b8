// Package overlay exists for compatibility with the legacy API. The overlay driver itself is built into every
// controller.
package overlay

import (
	"github.com/docker/libnetwork/driverapi"
	"github.com/docker/libnetwork/drivers/internal/nodelocal"
)

// Init always returns a types.NotImplementedError, because the driver is built into every controller and cannot be
// registered separately. Cluster managers should use package ovmanager.
func Init(dc driverapi.DriverCallback, config map[string]interface{}) error {
	return nodelocal.BuiltIn("overlay", "overlay/ovmanager")
}
