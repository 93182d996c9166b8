// Package null registers the loopback-only network type with a cluster manager. It exists for compatibility with the
// legacy libnetwork API.
package null

import (
	"github.com/docker/libnetwork/datastore"
	"github.com/docker/libnetwork/driverapi"
	"github.com/docker/libnetwork/drivers/internal/nodelocal"
)

// Init registers the driver "null". Each host creates such networks itself, so a cluster manager has nothing to
// allocate, and the allocation methods return a types.NotImplementedError. The config parameter is ignored.
func Init(dc driverapi.DriverCallback, config map[string]interface{}) error {
	return nodelocal.Register(dc, "null", datastore.LocalScope)
}
