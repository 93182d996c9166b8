// Package null registers the IPAM driver that allocates no addresses. It exists for compatibility with the legacy
// libnetwork API.
package null

import (
	"github.com/docker/libnetwork/internal/ipams/null"
	"github.com/docker/libnetwork/ipamapi"
	"github.com/docker/libnetwork/ipams/internal/adapter"
)

// Init registers the driver as ipamapi.NullIPAM. It has no state, so the stores l and g are ignored.
func Init(ic ipamapi.Callback, l, g interface{}) error {
	return ic.RegisterIpamDriver(ipamapi.NullIPAM, adapter.IPAM{Manager: null.New()})
}
