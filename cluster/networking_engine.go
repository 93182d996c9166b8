//go:build dockerengine

package cluster

import "dockertypes"

// Aliases of Docker's types for a container's network attachments.
type (
	NetworkingConfig   = dockertypes.NetworkingConfig
	EndpointSettings   = dockertypes.EndpointSettings
	EndpointIPAMConfig = dockertypes.EndpointIPAMConfig
)
