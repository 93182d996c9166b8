package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/netstate"
)

// This file defines the basic operations on records. Resources for new records, such as addresses and ports, are
// allocated later by the stages of the commit pipeline (cnm.Feature).

// CreateNetwork commits a new network record. A global-scope network is created on all hosts. Set the parameter named
// "here" to add only this host's copy of a network that another host has created.
func (c *Core) CreateNetwork(ctx context.Context, draft *cnm.Network, here bool) error {
	_, err := c.Do(ctx, Operation{Locks: lock(OfNetwork(draft)), Try: here, Edit: func(v *cnm.View) (*cnm.Change, error) {
		if here && v.Network(draft.ID) != nil {
			return nil, nil
		}
		return &cnm.Change{Networks: []cnm.Pair[cnm.Network]{{Is: draft}}, LocalOnly: here}, nil
	}})
	return err
}

// DeleteNetwork deletes a network that has no endpoints except the one for host access. A global-scope network is
// deleted from all hosts. Set the parameter named "here" to delete only this host's copy.
func (c *Core) DeleteNetwork(ctx context.Context, id string, here bool) error {
	deletion := func(v *cnm.View) (*cnm.Change, error) {
		change, n := &cnm.Change{LocalOnly: here}, v.Network(id)
		if n == nil {
			return change, cnm.ErrNoSuchNetwork(id)
		}
		change.Networks = []cnm.Pair[cnm.Network]{{Was: n}}
		// Also delete any rules for remote hosts that a previous process left behind and that no record describes.
		if n.TunnelID != 0 && v.Forwarding(id) == nil {
			change.BeforePublish(func(ctx context.Context) error { return c.sweepOwner(ctx, n.Owner()) })
		}
		for _, ep := range v.EndpointsOf(id) {
			if v.IsHostAccess(ep) {
				change.Endpoints = append(change.Endpoints, cnm.Pair[cnm.Endpoint]{Was: ep})
			}
		}
		return change, nil
	}
	_, err := c.Do(ctx, Operation{Edit: deletion, Locks: func(v *cnm.View) []Lock {
		change, _ := deletion(v) // ignore the error here; the Edit callback returns it
		return locksOf(v, change)
	}})
	return err
}

// SetHostAccess changes Network.HostAccess on all hosts.
func (c *Core) SetHostAccess(ctx context.Context, id string, on bool) error {
	return c.setPolicies(ctx, id, false, func(draft *cnm.Network) error {
		if draft.HostAccess != on {
			draft.HostAccess, draft.PolicyRevision = on, draft.PolicyRevision+1
		}
		return nil
	})
}

// SetTrustedInterfaces changes the option cnm.OptTrustedInterfaces on all hosts.
func (c *Core) SetTrustedInterfaces(ctx context.Context, id, names string) error {
	return c.setPolicies(ctx, id, false, func(draft *cnm.Network) error {
		if draft.TrustedInterfaces() != names {
			draft.SetTrustedInterfaces(names)
			draft.PolicyRevision++
		}
		return nil
	})
}

// EditPolicies passes a copy of a network's policies to edit, and replaces them with the result on all hosts.
func (c *Core) EditPolicies(ctx context.Context, id string, edit func([]cnm.Policy) ([]cnm.Policy, error)) error {
	return c.setPolicies(ctx, id, false, func(draft *cnm.Network) (err error) {
		draft.PolicyRevision++
		draft.Policies, err = edit(slices.Clone(draft.Policies))
		sortPolicies(draft.Policies)
		return err
	})
}

func sortPolicies(all []cnm.Policy) {
	slices.SortFunc(all, func(a, b cnm.Policy) int { return strings.Compare(a.Name, b.Name) })
}

// TakePolicies updates this host's copy of a network from the cluster store. It copies the policies, with their source,
// revision and history, and HostAccess. The "read" callback must fetch the network's record from the cluster store; if
// the callback returns nil, nothing changes. The callback runs with the network locked, so the fetched record includes
// this host's own earlier changes.
func (c *Core) TakePolicies(ctx context.Context, id string, read func(own *cnm.Network) (*cnm.Network, error)) error {
	const localOnly = true
	return c.setPolicies(ctx, id, localOnly, func(draft *cnm.Network) error {
		stored, err := read(draft)
		if stored != nil {
			draft.Policies = stored.Policies
			draft.Source = stored.Source
			draft.HostAccess = stored.HostAccess
			draft.SetTrustedInterfaces(stored.TrustedInterfaces())
			draft.Superseded = stored.Superseded
			draft.NameClaims = stored.NameClaims
			draft.KeptNames = stored.KeptNames
			draft.Holds = stored.Holds
			draft.PolicyRevision = stored.PolicyRevision
			draft.PolicyHistory = stored.PolicyHistory
		}
		return err
	})
}

func (c *Core) setPolicies(ctx context.Context, id string, here bool, edit func(*cnm.Network) error) error {
	_, err := c.Do(ctx, Operation{Locks: lockNetwork(id), Edit: func(v *cnm.View) (*cnm.Change, error) {
		n := v.Network(id)
		if n == nil {
			return nil, cnm.ErrNoSuchNetwork(id)
		}
		draft := *n
		if err := edit(&draft); err != nil || cnm.SamePolicies(&draft, n) {
			return nil, err
		}
		draft.NumberPolicies(v)
		return &cnm.Change{Networks: []cnm.Pair[cnm.Network]{{Was: n, Is: &draft}}, LocalOnly: here}, nil
	}})
	return err
}

func lock(one Lock) func(*cnm.View) []Lock { return func(*cnm.View) []Lock { return []Lock{one} } }

func lockNetwork(id string) func(*cnm.View) []Lock {
	return func(v *cnm.View) []Lock {
		if n := v.Network(id); n != nil {
			return []Lock{OfNetwork(n)}
		}
		return nil
	}
}

// CreateSandbox commits a new sandbox record.
func (c *Core) CreateSandbox(ctx context.Context, draft *cnm.Sandbox) error {
	_, err := c.Do(ctx, Operation{Locks: lock(OfSandbox(draft)), Edit: func(*cnm.View) (*cnm.Change, error) {
		return &cnm.Change{Sandboxes: []cnm.Pair[cnm.Sandbox]{{Is: draft}}}, nil
	}})
	return err
}

// CreateEndpoint commits the record of a new endpoint that is not in a sandbox.
func (c *Core) CreateEndpoint(ctx context.Context, draft *cnm.Endpoint) error {
	_, err := c.Do(ctx, Operation{Locks: lock(OfEndpoint(draft)), Edit: func(*cnm.View) (*cnm.Change, error) {
		return &cnm.Change{Endpoints: []cnm.Pair[cnm.Endpoint]{{Is: draft}}}, nil
	}})
	return err
}

// Attachment holds the arguments of [Core.Join]: an endpoint, and the sandbox that it joins.
type Attachment struct {
	Endpoint *cnm.Endpoint
	Sandbox  *cnm.Sandbox
	// NewEndpoint is true if Endpoint does not exist yet and is created in the same commit. NewSandbox says the same of
	// Sandbox.
	NewEndpoint, NewSandbox bool
	// Edit, if not nil, modifies the endpoint's record as part of the join.
	Edit func(*cnm.Endpoint)
	// Priorities sets the priorities of the sandbox's endpoints, by ID. The highest provides the default route.
	Priorities map[string]int
}

// Join puts an endpoint into a sandbox.
func (c *Core) Join(ctx context.Context, a Attachment) error {
	_, err := c.Do(ctx, Operation{
		Locks: func(v *cnm.View) []Lock { return []Lock{OfSandbox(a.Sandbox), OfEndpoint(a.Endpoint)} },
		Edit:  a.change,
	})
	return err
}

func (a *Attachment) change(v *cnm.View) (*cnm.Change, error) {
	change := &cnm.Change{}
	current, into := v.Endpoint(a.Endpoint.ID), v.Sandbox(a.Sandbox.ID)
	switch {
	case current == nil && !a.NewEndpoint:
		return nil, &cnm.UnknownEndpointError{Name: a.Endpoint.Name, ID: a.Endpoint.ID}
	case into == nil && !a.NewSandbox:
		return nil, errSandboxGone()
	case current != nil && current.SandboxID == a.Sandbox.ID:
		return nil, cnm.E("", cnm.Forbidden, errors.New("the endpoint is in the sandbox already"))
	case current != nil && current.Balanced:
		return nil, cnm.E("", cnm.Forbidden, errors.New("the endpoint is a load-balanced service; connect the container as a backend of it"))
	case current != nil && current.SandboxID != "":
		return nil, cnm.E("", cnm.Forbidden, fmt.Errorf("the endpoint is in the sandbox of container %q; leave it first", containerOf(v, current)))
	}
	if into == nil {
		into = a.Sandbox
		change.Sandboxes = []cnm.Pair[cnm.Sandbox]{{Is: into}}
	}
	draft := *cmp.Or(current, a.Endpoint)
	if a.Edit != nil {
		// Clone the maps, which are shared with the committed record.
		draft.Options, draft.Aliases = maps.Clone(draft.Options), maps.Clone(draft.Aliases)
		a.Edit(&draft)
		if err := draft.Check(); err != nil {
			return nil, err
		}
	}
	change.Endpoints = []cnm.Pair[cnm.Endpoint]{{Was: current, Is: &draft}}
	join(v, &draft, into, a.Priorities, change)
	return change, nil
}

func errSandboxGone() error {
	return cnm.E("", cnm.NotFound, errors.New("the sandbox no longer exists"))
}

func containerOf(v *cnm.View, ep *cnm.Endpoint) string {
	if sb := v.Sandbox(ep.SandboxID); sb != nil {
		return sb.ContainerID
	}
	return ep.SandboxID
}

// join sets the fields of draft that attach it to sb, and adds priority updates for the sandbox's other endpoints to
// the change.
func join(v *cnm.View, draft *cnm.Endpoint, sb *cnm.Sandbox, priorities map[string]int, change *cnm.Change) {
	members := v.Members(sb.ID)
	draft.SandboxID, draft.Order, draft.Priority = sb.ID, 1, priorities[draft.ID]
	draft.Interface = FreeInterface(v, draft, sb, members)
	for _, member := range members {
		draft.Order = max(draft.Order, member.Order+1)
		if priority, given := priorities[member.ID]; given && priority != member.Priority {
			change.EditEndpoint(member).Priority = priority
		}
	}
}

// FreeInterface proposes a name for an endpoint's interface: the network's interface prefix plus the lowest number
// unused in the sandbox. If another engine such as Docker moves the interface into the container (cnm.Handover), it
// returns the interface's temporary name on the host instead.
func FreeInterface(v *cnm.View, ep *cnm.Endpoint, sb *cnm.Sandbox, members []*cnm.Endpoint) string {
	if sb.Namespace.Kind == cnm.Handover {
		return WaitingInterface(ep)
	}
	prefix := "eth"
	if n := v.Network(ep.NetworkID); n != nil {
		prefix = cmp.Or(interfacePrefix(n.Options), prefix)
	}
	used := make(map[string]bool, len(members))
	for _, member := range members {
		used[member.Interface] = true
	}
	for i := 0; ; i++ {
		if name := prefix + strconv.Itoa(i); !used[name] {
			return name
		}
	}
}

// interfacePrefix returns the network option that sets the prefix of interface names in containers, or "" if it is not
// set. The option has two accepted keys.
func interfacePrefix(options map[string]string) string {
	for key, value := range options {
		if key == "com.docker.network.container_iface_prefix" || strings.EqualFold(key, "ContainerIfacePrefix") {
			return value
		}
	}
	return ""
}

// handoverDigits is how many characters of an endpoint's ID follow "dnet" in its temporary interface name. Link names
// have at most 15 bytes.
const handoverDigits = 11

// WaitingInterface returns the temporary name that an endpoint's interface has on the host, before a container engine
// such as Docker moves the interface into the container.
func WaitingInterface(ep *cnm.Endpoint) string {
	return "dnet" + ep.ID[:min(handoverDigits, len(ep.ID))]
}

// Detached returns a copy of ep with all fields cleared that are set by a join.
func Detached(ep *cnm.Endpoint) *cnm.Endpoint {
	out := *ep
	out.SandboxID, out.Interface, out.Order, out.Priority = "", "", 0, 0
	out.Gateway4, out.Gateway6, out.SeeksGateway = netip.Addr{}, netip.Addr{}, false
	out.Routes, out.Answer, out.Published = nil, nil, nil
	out.Membership = cnm.Membership{}
	return &out
}

// lockMember locks an endpoint, and the sandbox that it is in.
func lockMember(id string) func(*cnm.View) []Lock {
	return func(v *cnm.View) []Lock {
		ep := v.Endpoint(id)
		if ep == nil {
			return nil
		}
		out := []Lock{OfEndpoint(ep)}
		if sb := v.Sandbox(ep.SandboxID); sb != nil {
			out = append(out, OfSandbox(sb))
		}
		return out
	}
}

// lockSandbox locks a sandbox with the endpoints in it.
func lockSandbox(id string) func(*cnm.View) []Lock {
	return func(v *cnm.View) []Lock {
		sb := v.Sandbox(id)
		if sb == nil {
			return nil
		}
		out := []Lock{OfSandbox(sb)}
		for _, ep := range v.Members(id) {
			out = append(out, OfEndpoint(ep))
		}
		return out
	}
}

// Leave takes an endpoint out of a sandbox.
func (c *Core) Leave(ctx context.Context, ep *cnm.Endpoint, sandboxID string) error {
	_, err := c.Do(ctx, Operation{Locks: lockMember(ep.ID), Edit: func(v *cnm.View) (*cnm.Change, error) {
		current := v.Endpoint(ep.ID)
		switch {
		case current == nil:
			return nil, &cnm.UnknownEndpointError{Name: ep.Name, ID: ep.ID}
		case current.SandboxID == "":
			return nil, cnm.E("", cnm.Forbidden, cnm.ErrNoContainer{})
		case current.SandboxID != sandboxID:
			return nil, cnm.E("", cnm.Forbidden, fmt.Errorf("the endpoint is in another sandbox, of container %q", containerOf(v, current)))
		}
		return &cnm.Change{Endpoints: []cnm.Pair[cnm.Endpoint]{{Was: current, Is: Detached(current)}}}, nil
	}})
	return err
}

// DeleteEndpoint deletes an endpoint. If it is in a sandbox, force must be true.
func (c *Core) DeleteEndpoint(ctx context.Context, ep *cnm.Endpoint, force bool) error {
	_, err := c.Do(ctx, Operation{Locks: lockMember(ep.ID), Edit: func(v *cnm.View) (*cnm.Change, error) {
		current := v.Endpoint(ep.ID)
		switch {
		case current == nil:
			return nil, &cnm.UnknownEndpointError{Name: ep.Name, ID: ep.ID}
		case current.SandboxID != "" && !force:
			return nil, &cnm.ActiveContainerError{Name: current.Name, ID: current.ID, ContainerID: containerOf(v, current)}
		}
		return &cnm.Change{Endpoints: []cnm.Pair[cnm.Endpoint]{{Was: current}}}, nil
	}})
	return err
}

// EditEndpoint passes a mutable copy of an endpoint's record to the edit callback, and commits the result. The endpoint
// may be in a sandbox.
func (c *Core) EditEndpoint(ctx context.Context, id string, edit func(*cnm.Endpoint) error) error {
	_, err := c.Do(ctx, Operation{Locks: lockMember(id), Edit: func(v *cnm.View) (*cnm.Change, error) {
		current := v.Endpoint(id)
		if current == nil {
			return nil, &cnm.UnknownEndpointError{ID: id}
		}
		change := &cnm.Change{}
		return change, edit(change.EditEndpoint(current))
	}})
	return err
}

// CopyService stores the record of a service that the cluster store assigns to this host. The caller passes the local record
// that it expects, or nil if it expects none. If the local record has changed since, CopyService does nothing.
func (c *Core) CopyService(ctx context.Context, was, draft *cnm.Endpoint) error {
	_, err := c.Do(ctx, Operation{Locks: lock(OfEndpoint(draft)), Edit: func(v *cnm.View) (*cnm.Change, error) {
		if v.Endpoint(draft.ID) != was {
			return nil, nil
		}
		return &cnm.Change{Endpoints: []cnm.Pair[cnm.Endpoint]{{Was: was, Is: draft}}, LocalOnly: true}, nil
	}})
	return err
}

// ForgetService deletes this host's record of a service that another host has taken over.
func (c *Core) ForgetService(ctx context.Context, id string) error {
	_, err := c.Do(ctx, Operation{Locks: lockMember(id), Edit: func(v *cnm.View) (*cnm.Change, error) {
		if ep := v.Endpoint(id); ep != nil && ep.Balanced {
			return &cnm.Change{Endpoints: []cnm.Pair[cnm.Endpoint]{{Was: ep}}, LocalOnly: true}, nil
		}
		return nil, nil
	}})
	return err
}

// WithNetwork runs the callback while holding the network's lock. It does nothing if the network does not exist, and
// returns Conflict if another operation holds the lock.
func (c *Core) WithNetwork(ctx context.Context, id string, do func(*cnm.Network) error) error {
	_, err := c.Do(ctx, Operation{Locks: lockNetwork(id), Try: true, Edit: func(v *cnm.View) (*cnm.Change, error) {
		if n := v.Network(id); n != nil {
			return nil, do(n)
		}
		return nil, nil
	}})
	return err
}

// WithEndpoint calls do with the endpoint locked. It returns Conflict if another operation holds the lock.
func (c *Core) WithEndpoint(ctx context.Context, ep *cnm.Endpoint, do func() error) error {
	release, err := c.locks.acquire(ctx, false, []Lock{OfEndpoint(ep)})
	if err != nil {
		return err
	}
	defer release()
	return do()
}

// deletionTime is how long AfterDeletion waits for a sandbox's deletion to finish. It is longer than any deletion takes
// on a healthy machine.
const deletionTime = 5 * time.Second

// AfterDeletion replaces err with a NotFound error if sb was being deleted concurrently, and otherwise returns err. It
// waits for any running deletion to finish. Call it after a failure to read from a sandbox's namespace: a deletion
// removes the namespace before the record, and so causes such failures.
func (c *Core) AfterDeletion(ctx context.Context, sb *cnm.Sandbox, err error) error {
	ctx, cancel := context.WithTimeout(ctx, deletionTime)
	defer cancel()
	release, locked := c.locks.acquire(ctx, true, []Lock{OfSandbox(sb)})
	if locked != nil {
		return err
	}
	defer release()
	if c.View().Sandbox(sb.ID) == nil {
		return errSandboxGone()
	}
	return err
}

// DeleteSandbox deletes a sandbox with the endpoints in it.
func (c *Core) DeleteSandbox(ctx context.Context, id string) error {
	return c.EditSandbox(ctx, id, func(v *cnm.View, sb *cnm.Sandbox) (*cnm.Change, error) {
		change := &cnm.Change{Sandboxes: []cnm.Pair[cnm.Sandbox]{{Was: sb}}}
		for _, ep := range v.Members(id) {
			change.Endpoints = append(change.Endpoints, cnm.Pair[cnm.Endpoint]{Was: ep})
		}
		return change, nil
	})
}

// EditSandbox locks a sandbox and its endpoints, and commits the change that edit returns.
func (c *Core) EditSandbox(ctx context.Context, id string, edit func(*cnm.View, *cnm.Sandbox) (*cnm.Change, error)) error {
	_, err := c.Do(ctx, Operation{Locks: lockSandbox(id), Edit: func(v *cnm.View) (*cnm.Change, error) {
		sb := v.Sandbox(id)
		if sb == nil {
			return nil, errSandboxGone()
		}
		return edit(v, sb)
	}})
	return err
}

// Rename renames all endpoints of a sandbox, except anonymous ones.
func (c *Core) Rename(ctx context.Context, sandboxID, name string) error {
	return c.EditSandbox(ctx, sandboxID, func(v *cnm.View, _ *cnm.Sandbox) (*cnm.Change, error) {
		change := &cnm.Change{}
		for _, ep := range v.Members(sandboxID) {
			if !ep.Anonymous && ep.Name != name {
				draft := change.EditEndpoint(ep)
				draft.Name, draft.Yielded = name, false
			}
		}
		return change, nil
	})
}

// SetNamespace provides the network namespace for a sandbox that is still waiting for one (cnm.Awaited). It bind-mounts
// the namespace file at the path source onto the sandbox's own namespace path.
func (c *Core) SetNamespace(ctx context.Context, sandboxID, source string) error {
	return c.EditSandbox(ctx, sandboxID, func(_ *cnm.View, sb *cnm.Sandbox) (*cnm.Change, error) {
		switch sb.Namespace.Kind {
		case cnm.Awaited:
		case cnm.Bound:
			return nil, cnm.E("", cnm.Forbidden, errors.New("the sandbox has its namespace already"))
		default:
			return nil, cnm.E("", cnm.Forbidden, errors.New("the sandbox has a namespace of its own; create it with OptionUseExternalKey"))
		}
		draft := *sb
		draft.Namespace.Kind = cnm.Bound
		return &cnm.Change{Sandboxes: []cnm.Pair[cnm.Sandbox]{{Was: sb, Is: &draft}}, Source: source}, nil
	})
}

// sweepOwner deletes all kernel objects in the host's namespace that are marked with the given owner tag.
func (c *Core) sweepOwner(ctx context.Context, owner string) error {
	observed, err := c.host.Observe(ctx, "")
	changes := netstate.Diff(slices.DeleteFunc(observed, func(p netstate.Part) bool { return p.Owner != owner }), nil)
	if err != nil || len(changes) == 0 {
		return err
	}
	return c.host.Apply(ctx, changes)
}
