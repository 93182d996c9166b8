// Package substitute lets this module's tests open a controller of the root package on a host and a store of their own.
package substitute

import (
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel"
)

// Key is the entry of the configuration's DriverCfg that holds a Machine. No driver has this name.
const Key = ""

// Machine replaces what a controller would open itself. Zero fields replace nothing.
type Machine struct {
	Host  kernel.Host
	Store cnm.Store
	ID    string
}
