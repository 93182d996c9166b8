package remote

import (
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// Recorded implements cnm.Driver for all networks that plugins provide. It never calls a plugin. Instead it uses the
// plugins' earlier replies, which are stored in the endpoint records. The zero value is ready to use.
type Recorded struct{}

// Plan implements cnm.Driver. It returns the zero Plan, because Recorded never calls a plugin. [Driver.Plan] is the
// variant that asks the plugin whether the network needs a gateway address.
func (Recorded) Plan(*cnm.Network) (cnm.Plan, error) { return cnm.Plan{}, nil }

// Network implements cnm.Driver. It only validates the options and returns no kernel state, since the plugin sets up
// the host itself.
func (Recorded) Network(_ *cnm.Self, n *cnm.Network) ([]netstate.Part, error) {
	_, err := checkNetwork(n)
	return nil, err
}

// Endpoint implements cnm.Driver. It validates the endpoint options that libnetwork handles itself.
func (Recorded) Endpoint(_ *cnm.Self, _ *cnm.Network, ep *cnm.Endpoint) error {
	_, err := ourOptions(ep)
	return err
}

// Attach implements cnm.Driver. It returns the desired kernel state that was derived from the plugin's Join reply and
// stored in the endpoint.
func (Recorded) Attach(_ *cnm.Self, _ *cnm.Network, ep *cnm.Endpoint, _ *cnm.Sandbox) ([]netstate.Part, error) {
	return ep.Answer, nil
}

// PortBindings implements cnm.Driver. It returns nil, because a plugin publishes ports itself.
func (Recorded) PortBindings(*cnm.Network, *cnm.Endpoint, cnm.PortBinding) ([]cnm.PortBinding, error) {
	return nil, nil
}

// Publications implements cnm.Driver. It returns no firewall rules, because a plugin publishes ports itself.
func (Recorded) Publications(*cnm.Network, *cnm.Endpoint) ([]netstate.Intent, error) { return nil, nil }
