// Package gwbridge creates and isolates docker_gwbridge, the network through which Docker connects the containers of an
// overlay network to the outside.
//
// Docker would create that network with enable_icc=false, for which it turns br_netfilter on for every bridge of the host.
// That slows other containers down, and subjects virtual machines to Docker's FORWARD policy. So dnet creates the network
// first, without the option, and keeps its containers apart with rules of its own.
package gwbridge

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
	"github.com/docker/libnetwork/internal/util/durable"
)

const (
	// markFile exists in the data directory while dnet isolates the network. At a boot, the rules must be in place before
	// Docker starts, so Docker cannot be asked.
	markFile = "isolates-gwbridge"

	networkPath   = "/networks/" + cnm.GatewayNetwork
	optName       = "com.docker.network.bridge.name"
	optICC        = "com.docker.network.bridge.enable_icc"
	optMasquerade = "com.docker.network.bridge.enable_ip_masquerade"

	// answerTime limits a question to Docker, whose API is silent while it starts the containers of a boot.
	answerTime = 3 * time.Second
	// createTime limits the creation of the network. Docker waits 30 s for the join that needs it.
	createTime = 20 * time.Second
)

// RestoreCommand gives the isolation back to Docker. The containers that use the network must be stopped.
const RestoreCommand = "docker network rm " + cnm.GatewayNetwork + " && docker network create -o " + optName + "=" + cnm.GatewayNetwork +
	" -o " + optICC + "=false " + cnm.GatewayNetwork

// network has the fields of Docker's network that matter here.
type network struct {
	Name string
	// EnableIPv6 is always sent, so that Docker's default-network-opts do not turn it on.
	EnableIPv6 bool
	Options    map[string]string
	IPAM       struct{ Config []pool }
}

type pool struct{ Subnet netip.Prefix }

// Keeper creates the network and keeps it isolated. It is safe for concurrent use.
type Keeper struct {
	Engine *engine.Engine
	Docker *dockerapi.Client
	Log    *slog.Logger

	mu sync.Mutex // held while the network, its rules or the mark change
}

func (k *Keeper) markPath() string { return filepath.Join(k.Engine.Config.DataDir, markFile) }

// isMarked reports whether the network may depend on dnet's rules. In doubt, it does.
func (k *Keeper) isMarked() bool {
	_, err := os.Stat(k.markPath())
	return !errors.Is(err, os.ErrNotExist)
}

func (k *Keeper) isolate(ctx context.Context) error {
	return k.Engine.SetIsolation(ctx, netstate.Isolation{Bridge: cnm.GatewayNetwork})
}

// Resume installs the isolation if an earlier daemon has done so. Call it before the daemon reports that it is ready.
func (k *Keeper) Resume(ctx context.Context) {
	if !k.isMarked() {
		return
	}
	if err := k.isolate(ctx); err != nil {
		k.Log.Error("cannot isolate Docker's gateway network, so containers that need it will not start", "error", err)
	}
}

// Prepare makes the network ready for a container that is about to start. If it returns an error, the container must not
// start.
//
// A network that exists is isolated too, whoever has created it. An operator may have left out enable_icc=false, and Docker
// cannot always be asked.
func (k *Keeper) Prepare(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, createTime)
	defer cancel()
	answerBy := time.Now().Add(answerTime) // the wait for the lock counts

	k.mu.Lock()
	defer k.mu.Unlock()

	isolationErr := k.isolate(ctx)
	switch isMarked := k.isMarked(); {
	case isolationErr == nil && !isMarked:
		if err := durable.WriteFile(k.markPath(), nil, 0o600); err != nil {
			return fmt.Errorf("record the isolation of %s: %w", cnm.GatewayNetwork, err)
		}
	case isolationErr != nil && isMarked:
		if err := k.forgetIfUnneeded(ctx, answerBy); err != nil || k.isMarked() {
			return fmt.Errorf("isolate %s: %w; to let Docker do that, stop the containers that use it, and run: %s",
				cnm.GatewayNetwork, isolationErr, RestoreCommand)
		}
	}

	if exists, err := k.Engine.HasHostLink(ctx, cnm.GatewayNetwork); exists || err != nil {
		return err
	}
	if _, err := k.inspect(ctx, answerBy); !errors.Is(err, dockerapi.ErrNotFound) {
		k.Log.Warn("Docker will create its gateway network itself, which turns br_netfilter on", "error", err)
		return nil
	}

	options := map[string]string{optName: cnm.GatewayNetwork, optMasquerade: "true"}
	if isolationErr != nil {
		k.Log.Warn("Docker must isolate its gateway network itself, which turns br_netfilter on", "error", isolationErr)
		options[optICC] = "false"
	}
	return cnm.Wrap("create network "+cnm.GatewayNetwork, k.create(ctx, network{Name: cnm.GatewayNetwork, Options: options}))
}

func (k *Keeper) inspect(ctx context.Context, deadline time.Time) (network, error) {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()

	return dockerapi.Get[network](ctx, k.Docker, networkPath)
}

// create creates the network. Docker does not know the subnets of overlay networks. If it chooses one of them, the network
// is created again with a spare subnet.
func (k *Keeper) create(ctx context.Context, request network) error {
	if err := dockerapi.Post(ctx, k.Docker, "/networks/create", request); err != nil {
		if exists, _ := k.Engine.HasHostLink(ctx, cnm.GatewayNetwork); exists { // Swarm has needed it at the same time
			return nil
		}
		return err
	}
	created, err := dockerapi.Get[network](ctx, k.Docker, networkPath)
	if err != nil {
		return err
	}

	var taken []netip.Prefix
	for _, n := range k.Engine.View().Networks() {
		for _, subnet := range n.Subnets4 {
			if subnet.Pool.Prefix.Bits() > 0 { // a network without addresses of its own has 0.0.0.0/0
				taken = append(taken, subnet.Pool.Prefix)
			}
		}
	}
	if !slices.ContainsFunc(created.IPAM.Config, func(p pool) bool { return slices.ContainsFunc(taken, p.Subnet.Overlaps) }) {
		return nil
	}

	if err := k.Docker.Delete(ctx, networkPath); err != nil {
		return err
	}
	routes, err := k.Engine.HostPrefixes(ctx)
	if err != nil {
		return err
	}
	spare := dockerapi.SpareSubnet(slices.Concat(taken, routes))
	if !spare.IsValid() {
		return errors.New("its subnet would be that of an overlay network; give that network another")
	}

	request.IPAM.Config = []pool{{spare}}
	return dockerapi.Post(ctx, k.Docker, "/networks/create", request)
}

// isNeeded reports whether only dnet's rules keep the network's containers apart.
func (k *Keeper) isNeeded(ctx context.Context, deadline time.Time) (bool, error) {
	if !k.isMarked() {
		return false, nil
	}

	found, err := k.inspect(ctx, deadline)
	if errors.Is(err, dockerapi.ErrNotFound) {
		return false, nil
	}

	allowsNeighbours, unset := strconv.ParseBool(found.Options[optICC])
	return allowsNeighbours || unset != nil, err
}

// Tidy removes the isolation if Docker no longer has the network. It changes nothing if Docker does not answer.
func (k *Keeper) Tidy(ctx context.Context) {
	if !k.isMarked() {
		return
	}
	if _, err := k.inspect(ctx, time.Now().Add(answerTime)); !errors.Is(err, dockerapi.ErrNotFound) {
		return
	}

	k.mu.Lock()
	defer k.mu.Unlock()

	// This asks again, because a container's start may have created the network meanwhile.
	if err := k.forgetIfUnneeded(ctx, time.Now().Add(answerTime)); err != nil && ctx.Err() == nil {
		k.Log.Warn("cannot remove the isolation of Docker's gateway network", "error", err)
	}
}

// forgetIfUnneeded removes the mark and the rules, unless the network depends on them. The caller holds k.mu.
func (k *Keeper) forgetIfUnneeded(ctx context.Context, deadline time.Time) error {
	if needed, err := k.isNeeded(ctx, deadline); needed || err != nil {
		return err
	}
	if err := durable.Remove(k.markPath()); err != nil {
		return err
	}

	return k.Engine.SetIsolation(ctx, netstate.Isolation{})
}
