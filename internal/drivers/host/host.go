// Package host is the driver for the host network. Its sandboxes share the host's network namespace and use its
// interfaces.
package host

import (
	"errors"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// Driver is the driver for the host network. It implements cnm.Driver.
type Driver struct{}

// New returns the driver.
func New() *Driver { return &Driver{} }

// Plan implements cnm.Driver. The host network needs no addresses, and only one such network may exist.
func (*Driver) Plan(*cnm.Network) (cnm.Plan, error) {
	return cnm.Plan{NoAddresses: true, Single: true}, nil
}

// Network implements cnm.Driver. The host network needs no kernel state, so it returns nil.
func (*Driver) Network(*cnm.Self, *cnm.Network) ([]netstate.Part, error) { return nil, nil }

// Endpoint implements cnm.Driver. It accepts every endpoint unchanged.
func (*Driver) Endpoint(*cnm.Self, *cnm.Network, *cnm.Endpoint) error { return nil }

// Attach implements cnm.Driver. It creates no interface, and returns a Forbidden error if the sandbox has its own
// network namespace.
func (*Driver) Attach(_ *cnm.Self, _ *cnm.Network, ep *cnm.Endpoint, sandbox *cnm.Sandbox) ([]netstate.Part, error) {
	if sandbox.Namespace.Kind != cnm.HostNamespace {
		return nil, cnm.E("", cnm.Forbidden, errors.New(
			"the container has its own network namespace and cannot also use the host's; run it with --network host, or create the sandbox with OptionUseDefaultSandbox"))
	}
	ep.Interface = ""
	return nil, nil
}

// PortBindings implements cnm.Driver. It returns nil, because the container listens on the host's ports directly.
func (*Driver) PortBindings(*cnm.Network, *cnm.Endpoint, cnm.PortBinding) ([]cnm.PortBinding, error) {
	return nil, nil
}

// Publications implements cnm.Driver. It returns no firewall rules, because the host network publishes no ports.
func (*Driver) Publications(*cnm.Network, *cnm.Endpoint) ([]netstate.Intent, error) { return nil, nil }
