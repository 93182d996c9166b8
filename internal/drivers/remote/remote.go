// Package remote is the driver for networks that a plugin implements. It calls the NetworkDriver methods of Docker's
// plugin protocol for each change to a network or endpoint, and turns the replies into the sandbox's desired state.
//
// The plugin creates an endpoint's link on the host. libnetwork adopts it: it moves the link into the sandbox, renames
// it, adds its addresses and routes, and returns it to the host when the endpoint leaves. Replies are validated like
// user input. If a reply is invalid or missing, the plugin is asked to undo the call.
//
// The driver's only state is its cache of the plugin's capabilities.
package remote

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/plugin"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// Type is the interface name that a network driver plugin declares.
const Type = "NetworkDriver"

// takeBackTime is the timeout for asking a plugin to undo a failed call.
const takeBackTime = 5 * time.Second

// Driver calls a network driver plugin. It is safe for concurrent use. Create one with New.
type Driver struct {
	registry *plugin.Registry
	name     string

	mu        sync.Mutex // guards the fields below
	abilities *Capabilities
	// activation is the plugin's activation count at the time abilities was cached. A different count means that the
	// plugin has restarted.
	activation uint64
}

// New returns a driver for the networks of the plugin with that name. The plugin need not be running yet: each method
// waits for it, up to the registry's time limit.
func New(registry *plugin.Registry, name string) *Driver {
	return &Driver{registry: registry, name: name}
}

// Capabilities describes the optional features that a plugin supports.
type Capabilities struct {
	// Scope says whether the plugin's networks are local to one host or global. Connectivity says whether their
	// containers can be reached only from the same host, or from all hosts.
	Scope, Connectivity cnm.Scope
	// ChecksGateways means that the plugin decides whether a network gets a gateway.
	ChecksGateways bool
}

// Capabilities returns the plugin's capabilities, which are cached until it restarts.
func (d *Driver) Capabilities(ctx context.Context) (Capabilities, error) {
	// Use Get rather than Wait, in order to fail at once if there is no such plugin. Before a network exists, the
	// driver's name is unchecked user input and may be wrong.
	p, err := d.registry.Get(ctx, d.name, Type)
	if err != nil {
		return Capabilities{}, err
	}
	activation := p.Activations()
	d.mu.Lock()
	known := d.abilities
	fresh := known != nil && d.activation == activation
	d.mu.Unlock()
	if fresh {
		return *known, nil
	}
	var reply protocol.NetworkCapabilitiesReply
	if err := p.Repeat(ctx, method("GetCapabilities"), nil, &reply); err != nil {
		return Capabilities{}, err
	}
	abilities, err := parseCapabilities(reply)
	if err != nil {
		return Capabilities{}, d.wrap("GetCapabilities", err)
	}
	d.mu.Lock()
	d.abilities, d.activation = &abilities, activation
	d.mu.Unlock()
	return abilities, nil
}

// Scope returns the scope of the plugin's networks, or NotFound if there is no such plugin.
func (d *Driver) Scope(ctx context.Context) (cnm.Scope, error) {
	abilities, err := d.Capabilities(ctx)
	return abilities.Scope, err
}

func parseCapabilities(r protocol.NetworkCapabilitiesReply) (Capabilities, error) {
	scope, err := parseScope("Scope", r.Scope)
	if err != nil {
		return Capabilities{}, err
	}
	out := Capabilities{Scope: scope, Connectivity: scope, ChecksGateways: r.GwAllocChecker}
	if r.ConnectivityScope != "" {
		out.Connectivity, err = parseScope("ConnectivityScope", r.ConnectivityScope)
	}
	return out, err
}

func parseScope(field, text string) (cnm.Scope, error) {
	for _, scope := range []cnm.Scope{cnm.Local, cnm.Global} {
		if strings.EqualFold(text, string(scope)) {
			return scope, nil
		}
	}
	return "", refuse("%s is %.40q; want %q or %q", field, text, cnm.Local, cnm.Global)
}

// Plan asks the plugin whether a gateway address should be allocated, for each IP family, when the user has specified
// none. It returns the zero Plan if the plugin does not support this question.
func (d *Driver) Plan(ctx context.Context, n *cnm.Network) (cnm.Plan, error) {
	abilities, err := d.Capabilities(ctx)
	if err != nil || !abilities.ChecksGateways {
		return cnm.Plan{}, err
	}
	var reply protocol.GatewayCheckReply
	if err := d.repeat(ctx, "GwAllocCheck", protocol.GatewayCheckRequest{Options: networkOptions(n)}, &reply); err != nil {
		return cnm.Plan{}, err
	}
	return cnm.Plan{NoGateway4: reply.SkipIPv4, NoGateway6: reply.SkipIPv6}, nil
}

// CreateNetwork creates the network in the plugin.
func (d *Driver) CreateNetwork(ctx context.Context, n *cnm.Network) error {
	if _, err := checkNetwork(n); err != nil {
		return err
	}
	request := protocol.CreateNetworkRequest{
		NetworkID: n.ID, Options: networkOptions(n),
		IPv4Data: ipamData(n, n.Subnets4), IPv6Data: ipamData(n, n.Subnets6),
	}
	err := d.call(ctx, "CreateNetwork", request, nil)
	return d.rollBack(ctx, err, "DeleteNetwork", protocol.DeleteNetworkRequest{NetworkID: n.ID})
}

// DeleteNetwork deletes the network in the plugin.
func (d *Driver) DeleteNetwork(ctx context.Context, n *cnm.Network) error {
	return d.repeat(ctx, "DeleteNetwork", protocol.DeleteNetworkRequest{NetworkID: n.ID}, nil)
}

// networkOptions returns the options to send to the plugin for a network. The IPv4, IPv6 and internal flags are
// top-level keys. The user's driver options are nested under the key protocol.LabelGeneric.
func networkOptions(n *cnm.Network) map[string]any {
	own := n.Options
	if own == nil {
		own = map[string]string{}
	}
	options := map[string]any{protocol.LabelGeneric: own, protocol.LabelEnableIPv4: n.EnableIPv4, protocol.LabelEnableIPv6: n.EnableIPv6}
	if n.Internal {
		options[protocol.LabelInternal] = true
	}
	return options
}

func ipamData(n *cnm.Network, subnets []cnm.Subnet) []protocol.IPAMData {
	out := make([]protocol.IPAMData, 0, len(subnets))
	for _, s := range subnets {
		entry := protocol.IPAMData{AddressSpace: n.IPAM.AddressSpace, Pool: s.Pool.Prefix.String()}
		if s.Gateway.IsValid() {
			entry.Gateway = s.Gateway.String()
		}
		for name, address := range s.Aux {
			if entry.AuxAddresses == nil {
				entry.AuxAddresses = make(map[string]string, len(s.Aux))
			}
			entry.AuxAddresses[name] = fmt.Sprintf("%s/%d", address, s.Pool.Prefix.Bits())
		}
		out = append(out, entry)
	}
	return out
}

func method(name string) string { return Type + "." + name }

// call calls a plugin method without retrying.
func (d *Driver) call(ctx context.Context, name string, request, reply any) error {
	p, err := d.registry.Wait(ctx, d.name, Type)
	if err != nil {
		return err
	}
	return p.Call(ctx, method(name), request, reply)
}

// repeat calls a plugin method, and retries if the plugin restarts before it has answered.
func (d *Driver) repeat(ctx context.Context, name string, request, reply any) error {
	p, err := d.registry.Wait(ctx, d.name, Type)
	if err != nil {
		return err
	}
	return p.Repeat(ctx, method(name), request, reply)
}

// rollBack asks the plugin to undo a call that failed with err but may still have taken effect. It returns err. If the
// plugin replies to the undo request, even with an error, then the original call was either undone or never took
// effect. In that case err is wrapped with plugin.Certain, to tell callers that the outcome is known.
func (d *Driver) rollBack(ctx context.Context, err error, name string, request any) error {
	if !plugin.MayHaveHappened(err) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), takeBackTime)
	defer cancel()
	undo := d.repeat(ctx, name, request, nil)
	if undo == nil || answered(undo) {
		return plugin.Certain(err)
	}
	// Format the rollback error with %s instead of wrapping it. Otherwise errors.Is would match the rollback error's
	// kind, and callers would take it for the kind of the original failure.
	return cnm.E("", cnm.KindOf(err), fmt.Errorf("%w; rollback failed: %s", err, undo.Error()))
}

// wrap adds the plugin's and the method's names to an error about a reply.
func (d *Driver) wrap(name string, err error) error {
	return cnm.Wrap(fmt.Sprintf("plugin %q", d.name), cnm.Wrap(method(name), err))
}
