// Package daemonless opens the library's engine for the CNI plugin, where no daemon is asked.
package daemonless

import (
	"context"
	"errors"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/httpserver"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/runtimes/cni"
)

// opened is an engine that answers requests.
type opened struct {
	httpserver.Inside
	*engine.Engine
}

// Open opens an engine for one operation: it loads the records, and repairs nothing.
func Open(ctx context.Context, o cni.EngineOptions) (cni.Engine, error) {
	config := engine.Config{
		DataDir: o.DataDir, ExecRoot: o.ExecRoot, Firewall: o.Firewall, LockTimeout: o.LockTimeout, Transient: true,
	}
	if o.Announce {
		config.AnnounceCount = 1
	}
	e, err := engine.Open(ctx, config)
	if err != nil {
		return nil, err
	}
	return opened{httpserver.NewInside(httpserver.Options{Engine: e}), e}, nil
}

// CheckKernel tries what a network of the driver needs of the kernel, with a back end of the packet
// filter; an empty one is the one that works.
func CheckKernel(ctx context.Context, driver, firewall string) (err error) {
	host, err := kernel.Open(kernel.Options{Instance: "cni-status", Firewall: kernel.FirewallOptions{Backend: firewall}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, host.Close()) }()
	wanted := map[string][]kernel.Feature{
		"bridge": {kernel.FeatureBridge, kernel.FeatureVeth}, "macvlan": {kernel.FeatureMacvlan}, "ipvlan": {kernel.FeatureIPvlan},
	}
	if err := host.Features().Require(wanted[driver]...); err != nil || driver != "bridge" {
		return err
	}
	_, err = host.Firewall().Backend(ctx)
	return err
}
