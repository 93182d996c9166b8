// Package daemonless opens the in-process engine that the CNI plugin uses when there is no daemon.
package daemonless

import (
	"context"
	"errors"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/httpserver"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/runtimes/cni"
)

// opened implements cni.Engine by combining an engine with the REST API's request handlers.
type opened struct {
	httpserver.Inside
	*engine.Engine
}

// Open opens an engine for one CNI operation. It loads the records without repairing anything.
func Open(ctx context.Context, o cni.EngineOptions) (cni.Engine, error) {
	config := engine.Config{
		DataDir: o.DataDir, ExecRoot: o.ExecRoot, Firewall: o.Firewall, LockTimeout: o.LockTimeout, Transient: true,
	}
	if !o.Announce {
		config.AnnounceCount = -1 // none; zero would mean the default
	}
	e, err := engine.Open(ctx, config)
	if err != nil {
		return nil, err
	}
	return opened{httpserver.NewInside(httpserver.Options{Engine: e}), e}, nil
}

// CheckKernel returns an error if the kernel cannot support the driver with the given firewall backend. An empty
// backend selects one automatically.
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
