package libnetwork

import (
	"context"

	"github.com/docker/libnetwork/internal/dns/resolver"
)

// The interfaces below have methods that those of 2021 lack. The values that New and its controller return implement them:
//
//	network, err := controller.(libnetwork.ControllerContext).NewNetworkContext(ctx, "bridge", "web", "")
//
// A method whose name ends in Context does the same as the one without. The context limits how long it waits for locks and
// plugins, but not the rollback after an error.
type (
	// ControllerContext is implemented by each NetworkController of New.
	ControllerContext interface {
		NewNetworkContext(ctx context.Context, networkType, name, id string, options ...NetworkOption) (Network, error)
		NewSandboxContext(ctx context.Context, containerID string, options ...SandboxOption) (Sandbox, error)
	}
	// NetworkContext is implemented by each Network.
	NetworkContext interface {
		CreateEndpointContext(ctx context.Context, name string, options ...EndpointOption) (Endpoint, error)
		DeleteContext(ctx context.Context, options ...NetworkDeleteOption) error
	}
	// EndpointContext is implemented by each Endpoint.
	EndpointContext interface {
		JoinContext(ctx context.Context, sandbox Sandbox, options ...EndpointOption) error
		LeaveContext(ctx context.Context, sandbox Sandbox, options ...EndpointOption) error
		DeleteContext(ctx context.Context, force bool) error
	}
	// SandboxContext is implemented by each Sandbox.
	SandboxContext interface {
		SetKeyContext(ctx context.Context, key string) error
		DeleteContext(ctx context.Context) error
	}
	// SandboxResolver is implemented by each Sandbox.
	SandboxResolver interface {
		// ResolverStatistics returns what the sandbox's DNS server has counted since it began
		// to listen: how many questions were answered from where, failed, or were too many at
		// a time. Without a server all are zero.
		ResolverStatistics() resolver.Statistics
	}
)

var (
	_ ControllerContext = (*controller)(nil)
	_ NetworkContext    = (*network)(nil)
	_ EndpointContext   = (*endpoint)(nil)
	_ SandboxContext    = (*sandbox)(nil)
	_ SandboxResolver   = (*sandbox)(nil)
)
