// Package null is the driver for the "none" network. Its endpoints add nothing to a sandbox, which has only its
// loopback.
package null

import (
	"errors"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// Driver is the driver for the "none" network. It implements cnm.Driver.
type Driver struct{}

// New returns the driver.
func New() *Driver { return &Driver{} }

// Plan implements cnm.Driver. A "none" network needs no addresses. Only one such network may exist, but config-only
// networks do not count towards that limit.
func (*Driver) Plan(n *cnm.Network) (cnm.Plan, error) {
	return cnm.Plan{NoAddresses: true, Single: !n.ConfigOnly}, nil
}

// Network implements cnm.Driver. The network needs no kernel state, so it returns nil.
func (*Driver) Network(*cnm.Self, *cnm.Network) ([]netstate.Part, error) { return nil, nil }

// Endpoint implements cnm.Driver. It accepts any endpoint, unless the network is config-only.
func (*Driver) Endpoint(_ *cnm.Self, n *cnm.Network, _ *cnm.Endpoint) error {
	if n.ConfigOnly {
		return cnm.E("", cnm.Forbidden, errors.New("the network is config-only; create a network that uses its configuration"))
	}
	return nil
}

// Attach implements cnm.Driver. It clears the endpoint's interface name and adds nothing to the sandbox.
func (*Driver) Attach(_ *cnm.Self, _ *cnm.Network, ep *cnm.Endpoint, _ *cnm.Sandbox) ([]netstate.Part, error) {
	ep.Interface = ""
	return nil, nil
}

// PortBindings implements cnm.Driver. It returns nil, because an endpoint without an interface cannot publish ports.
func (*Driver) PortBindings(*cnm.Network, *cnm.Endpoint, cnm.PortBinding) ([]cnm.PortBinding, error) {
	return nil, nil
}

// Publications implements cnm.Driver. It returns no firewall rules, because no ports are published.
func (*Driver) Publications(*cnm.Network, *cnm.Endpoint) ([]netstate.Intent, error) { return nil, nil }
