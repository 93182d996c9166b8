package remote

import (
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// Recorded implements cnm.Driver for all plugin networks, from the replies stored in the records. It never calls a
// plugin. The zero value is ready to use.
type Recorded struct{}

// Plan implements cnm.Driver. It returns the zero plan; Driver.Plan asks the plugin.
func (Recorded) Plan(*cnm.Network) (cnm.Plan, error) { return cnm.Plan{}, nil }

// Network implements cnm.Driver. It returns no parts, since the plugin sets up the host itself.
func (Recorded) Network(_ *cnm.Self, n *cnm.Network) ([]netstate.Part, error) {
	_, err := checkNetwork(n)
	return nil, err
}

// Endpoint implements cnm.Driver.
func (Recorded) Endpoint(_ *cnm.Self, _ *cnm.Network, ep *cnm.Endpoint) error {
	_, err := ourOptions(ep)
	return err
}

// Attach implements cnm.Driver.
func (Recorded) Attach(_ *cnm.Self, _ *cnm.Network, ep *cnm.Endpoint, _ *cnm.Sandbox) ([]netstate.Part, error) {
	return ep.Answer, nil
}

// PortBindings implements cnm.Driver: a plugin publishes ports by itself.
func (Recorded) PortBindings(*cnm.Network, *cnm.Endpoint, cnm.PortBinding) ([]cnm.PortBinding, error) {
	return nil, nil
}

// Publications implements cnm.Driver.
func (Recorded) Publications(*cnm.Network, *cnm.Endpoint) ([]netstate.Intent, error) { return nil, nil }
