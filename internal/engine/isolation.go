package engine

import (
	"context"
	"errors"
	"net/netip"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/netstate"
)

// SetIsolation makes sure that the kernel has the isolation of another program's bridge, and repairs it from then on. The
// zero value removes it.
func (e *Engine) SetIsolation(ctx context.Context, want netstate.Isolation) error {
	scope, kept := core.Scope{Kind: "the isolation of a bridge"}, core.OnHost(want)
	if want.Bridge != "" && e.core.KernelHas(ctx, kept, false) {
		return nil
	}

	e.core.Hold(scope, core.Kept{}) // otherwise Keep would trust its last write
	err := e.core.Keep(ctx, scope, func(*cnm.View) (core.Kept, error) { return kept, nil })
	if want.Bridge == "" || errors.Is(err, cnm.Unsupported) { // the repair retries other failures
		e.core.Hold(scope, core.Kept{})
	}

	return err
}

// HasHostLink reports whether the host has a link of that name.
func (e *Engine) HasHostLink(ctx context.Context, name string) (bool, error) {
	links, err := e.host.Container().Statistics(ctx, "", []string{name})
	return len(links) > 0, err
}

// HostPrefixes returns the subnets of the host's addresses and routes.
func (e *Engine) HostPrefixes(ctx context.Context) ([]netip.Prefix, error) {
	return e.host.Container().Prefixes(ctx, "")
}
