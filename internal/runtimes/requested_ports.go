package runtimes

import (
	"context"
	"errors"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
)

// RequestedPorts asks Docker for the fixed host ports that one of its containers was created with, whether or not it has
// opened them. It returns nil if Docker does not answer. It uses o.Plugin and o.Containers.
func RequestedPorts(ctx context.Context, o Options, containerID string) (ports []cnm.PortBinding) {
	if o.Plugin == "" {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, stateTime)
	defer cancel()
	c, _ := o.Containers.api.inspect(ctx, containerID) // without a reply, there are no ports
	for port, bindings := range c.HostConfig.PortBindings {
		for _, b := range bindings {
			parsed, _ := engine.ParsePort(b.HostPort + ":" + port) // a port that does not parse has no fixed host port
			ports = append(ports, parsed...)
		}
	}
	return ports
}

// PortSettings returns the settings of dockerd that decide who can reach its published ports. They are zero if no dockerd
// runs, or if the daemon does not serve Docker. It uses o.Plugin and o.Containers.
func PortSettings(o Options) (dockerapi.PortSettings, error) {
	if o.Plugin == "" {
		return dockerapi.PortSettings{}, nil
	}

	settings, err := dockerapi.ReadPortSettings(o.Containers.api.Socket())
	if errors.Is(err, dockerapi.ErrNoDaemon) {
		return dockerapi.PortSettings{}, nil
	}
	return settings, err
}
