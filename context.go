package libnetwork

import (
	"context"

	"github.com/docker/libnetwork/internal/dns/resolver"
)

// These interfaces add methods that libnetwork did not have in 2021. The values returned by New and by its controller
// implement them:
//
//	network, err := controller.(libnetwork.ControllerContext).NewNetworkContext(ctx, "bridge", "web", "")
//
// A method whose name ends in Context behaves like the method without that suffix. The context limits how long the
// method waits for locks and plugins, but does not limit the rollback after an error.
type (
	// ControllerContext adds context-aware methods to the NetworkController that New returns.
	ControllerContext interface {
		NewNetworkContext(ctx context.Context, networkType, name, id string, options ...NetworkOption) (Network, error)
		NewSandboxContext(ctx context.Context, containerID string, options ...SandboxOption) (Sandbox, error)
	}
	// NetworkContext adds context-aware methods to Network.
	NetworkContext interface {
		CreateEndpointContext(ctx context.Context, name string, options ...EndpointOption) (Endpoint, error)
		DeleteContext(ctx context.Context, options ...NetworkDeleteOption) error
	}
	// EndpointContext adds context-aware methods to Endpoint.
	EndpointContext interface {
		JoinContext(ctx context.Context, sandbox Sandbox, options ...EndpointOption) error
		LeaveContext(ctx context.Context, sandbox Sandbox, options ...EndpointOption) error
		DeleteContext(ctx context.Context, force bool) error
	}
	// SandboxContext adds context-aware methods to Sandbox.
	SandboxContext interface {
		SetKeyContext(ctx context.Context, key string) error
		DeleteContext(ctx context.Context) error
	}
	// SandboxResolver exposes the counters of a Sandbox's DNS server. Every Sandbox implements it.
	SandboxResolver interface {
		// ResolverStatistics returns the counters of the sandbox's DNS server since it started. They count the answered
		// queries (separately for each source of answers), the failed queries, and the queries that exceeded the
		// concurrency limit. All counters are zero if the sandbox has no DNS server.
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
