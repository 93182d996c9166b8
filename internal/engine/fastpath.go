package engine

import (
	"context"
	"errors"

	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/netstate"
)

// FastPaths returns the eBPF fast paths installed in the kernel, by link name. They let established connections between
// containers bypass the bridge and the firewall. If this host cannot use them, the error says why.
func (e *Engine) FastPaths(ctx context.Context) (map[string]netstate.FastPath, error) {
	if e.Config.DisableFastPath {
		return nil, errors.New("the setting disablefastpath is on")
	}
	if err := e.host.Features().FastPath(); err != nil {
		return nil, err
	}
	parts, err := e.host.Observe(ctx, "")
	out := make(map[string]netstate.FastPath)
	for _, p := range parts {
		for _, f := range p.FastPaths {
			out[f.Link] = f
		}
	}
	return out, err
}

// FlowCache returns where the eBPF flow cache is in use.
func (e *Engine) FlowCache() kernel.FlowCache { return e.host.FlowCache() }
