package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/registry"
	"github.com/docker/libnetwork/internal/util/netconfig"
)

// EnsureNetwork returns the network with the given name, creating it if necessary. A new network is a bridge with a
// free IPv4 subnet, unless Config.DefaultDriver or the options say otherwise.
//
// If the network exists but its settings conflict with an option, EnsureNetwork returns an Exists error. Settings that no
// option names are not compared, so pass [WithDriver] if the driver matters. Differing labels are not a conflict.
func (e *Engine) EnsureNetwork(ctx context.Context, name string, options ...NetworkOption) (*Network, error) {
	existing := e.View().NetworkByName(name)
	if existing == nil {
		draft := Network{Name: name, Driver: cmp.Or(e.Config.DefaultDriver, "bridge"), EnableIPv4: true}
		if err := applyNetworkOptions(&draft, options); err != nil {
			return nil, err
		}
		if err := e.encryptOrRefuse(&draft); err != nil {
			return nil, err
		}
		created, err := e.CreateNetwork(ctx, draft)
		if err == nil {
			return created, nil
		}

		// Another caller or host may be creating the same network.
		if existing = e.awaitNetwork(ctx, name, err); existing == nil {
			return nil, err
		}
	}

	// Start from a request that matches the existing network, so that only the options can conflict.
	request := netconfig.Request(existing)
	if err := applyNetworkOptions(request, options); err != nil {
		return nil, err
	}
	if conflicts := netconfig.Conflicts(existing, request); len(conflicts) > 0 {
		err := fmt.Errorf("already exists with %s; choose another name, or delete it", conflicts[0])
		return nil, cnm.E(fmt.Sprintf("network %q", name), Exists, err)
	}

	if isUndecidedOverlay(existing) && !netconfig.HasOption(request, cnm.OptEncrypted) {
		e.log.Warn("the overlay network is not encrypted; delete it and create it again, or set its option encrypted to false", "network", name)
	}
	return existing, nil
}

// isUndecidedOverlay reports whether a network is an overlay whose creator has not said whether to encrypt it.
func isUndecidedOverlay(n *Network) bool {
	return n.Driver == "overlay" && !n.Dynamic && !netconfig.HasOption(n, cnm.OptEncrypted)
}

// encryptOrRefuse turns encryption on for a new overlay network, unless the caller has chosen. It returns an error if the program
// cannot encrypt.
func (e *Engine) encryptOrRefuse(draft *Network) error {
	if !isUndecidedOverlay(draft) || e.portable() { // outside Linux, the driver itself is refused
		return nil
	}
	if registry.Encryption() == nil {
		return named(fmt.Sprintf("network %q", draft.Name), invalid(`an overlay network is encrypted by default; `+
			`import _ "github.com/docker/libnetwork/encryption", or choose plaintext with WithOption("encrypted", "false")`))
	}

	cnm.EncryptByDefault(draft)
	return nil
}

func applyNetworkOptions(draft *Network, options []NetworkOption) error {
	for _, option := range options {
		if err := option(draft); err != nil {
			return named(fmt.Sprintf("network %q", draft.Name), err)
		}
	}
	return nil
}

// creationWait is how long to wait for a network that another goroutine or host is creating.
const creationWait = 10 * time.Second

// awaitNetwork handles the error from a failed attempt to create the named network. If err says that the name is taken,
// another caller may still be creating the network, so awaitNetwork waits for it to appear and returns it. It returns
// nil for any other error, and on timeout.
func (e *Engine) awaitNetwork(ctx context.Context, name string, err error) *Network {
	var inUse cnm.NetworkNameError
	if !errors.As(err, &inUse) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, creationWait)
	defer cancel()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		if found := e.View().NetworkByName(name); found != nil {
			return found
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// Network returns the network with the given name, or a NotFound error.
func (e *Engine) Network(name string) (*Network, error) {
	if n := e.View().NetworkByName(name); n != nil {
		return n, nil
	}
	return nil, cnm.E(fmt.Sprintf("network %q", name), NotFound, errors.New("not found; create it with EnsureNetwork"))
}

// Plan returns the properties that the driver derives from a network's options, such as whether it is encrypted.
func (e *Engine) Plan(n *Network) Plan { return e.providers.PlanOf(n) }
