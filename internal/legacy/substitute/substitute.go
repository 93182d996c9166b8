// Package substitute lets this module's tests give a legacy API controller their own kernel.Host and data store.
package substitute

import (
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
)

// Key is the DriverCfg key under which a test stores a Machine. It cannot collide with a driver's name.
const Key = ""

// Machine overrides the host, store and ID of a controller. Zero fields keep the defaults.
type Machine struct {
	Host  kernel.Host
	Store cnm.Store
	ID    string
}
