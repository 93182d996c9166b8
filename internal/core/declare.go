package core

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// Declared is the complete desired state of one declaration, such as a file given to "dnet apply". It is compared with
// the records, and the difference is committed as one change.
type Declared struct {
	// Owner is the value of the label cnm.LabelOwner on the declared objects. Only objects with this label are changed
	// or deleted.
	Owner string
	// Add makes the declaration purely additive: objects that carry its Owner label but are no longer declared are kept
	// instead of deleted.
	Add       bool
	Networks  []DeclaredNetwork
	Endpoints []DeclaredEndpoint
	// Containers holds the labels and published ports to add to containers, by container ID.
	Containers map[string]DeclaredContainer
	// Source is the absolute path of the declaration's file; empty if there is none.
	Source string
	// DefaultOwner is true if Owner is a default value that the user did not choose. Unrelated files may have the same
	// default owner. If DefaultOwner is true, an object is therefore deleted only if it came from this declaration's file
	// (Source).
	DefaultOwner bool
	// Keep lists objects that must not be deleted although the declaration omits them, in the form "networks/web",
	// "networks/web/policies/db", "services/db" or "containers/www".
	Keep []string
	// Rollback is true if the declaration restores an earlier state. The stricter validation of new input is then
	// skipped.
	Rollback bool
	// Warn, if not nil, is called with each problem that is not serious enough to reject the declaration.
	Warn func(text string)
}

// DeclaredNetwork is a network in a declaration.
type DeclaredNetwork struct {
	cnm.Network // the desired settings, with the ID to use if the network must be created
	// Where is the declaration's source position for errors, such as "shop.yaml:3". It may be empty.
	Where string
	// External is true if the network must already exist. The declaration then manages only its policies.
	External bool
	// Shared allows policies to be declared for a network that this declaration did not create.
	Shared bool
}

// DeclaredEndpoint is a service, or a container's attachment to a network, in a declaration.
type DeclaredEndpoint struct {
	cnm.Endpoint // the desired settings, with an ID but no NetworkID; for a container, Name may be empty
	Where        string
	// Network is the name of the network.
	Network string
	// Container is the id of the container; empty for a service.
	Container string
	// Priority decides which network gives the container's default route: the highest wins.
	Priority int
}

// Verb is the action that a [Step] takes on its object.
type Verb string

// These are the actions that a [Step] can take.
const (
	Create Verb = "create"
	Edit   Verb = "change"
	Delete Verb = "delete"
)

// Step describes what applying a declaration does to one network, service or container.
type Step struct {
	Verb Verb
	// Kind is "network", "service" or "container". For a service or container, Network names its network.
	Kind, Name, Network string
	// Details describe each changed property, such as "publish: 8080:80/tcp, now 8081:80/tcp".
	Details []string
	// Disruptive says that the step disconnects a container or removes a policy.
	Disruptive bool
}

// String describes the step's object, for error messages.
func (s Step) String() string {
	switch s.Kind {
	case kindNetwork:
		return fmt.Sprintf("network %q", s.Name)
	case kindService:
		return fmt.Sprintf("service %q", s.Name+"."+s.Network)
	}
	if s.Network == "" {
		return fmt.Sprintf("container %q", s.Name)
	}
	return fmt.Sprintf("container %q in network %q", s.Name, s.Network)
}

const (
	kindNetwork   = "network"
	kindService   = "service"
	kindContainer = "container"
)

// Declare applies a declaration as one atomic change, and returns the steps taken.
func (c *Core) Declare(ctx context.Context, d *Declared) ([]Step, error) {
	var steps []Step
	_, err := c.Do(ctx, Operation{
		Locks: func(v *cnm.View) []Lock {
			_, change, err := d.Plan(v)
			if err != nil {
				return nil // take no locks; the Edit callback below returns the same error
			}
			return locksOf(v, change)
		},
		Edit: func(v *cnm.View) (change *cnm.Change, err error) {
			steps, change, err = d.Plan(v)
			if err != nil || Unchanged(change) {
				return nil, err
			}
			return change, nil
		},
	})
	return steps, err
}

// Unchanged reports whether a change returned by Plan modifies no record. An empty list of steps does not imply this,
// because the change may still update a record's Source field.
func Unchanged(c *cnm.Change) bool { return len(c.Networks)+len(c.Endpoints)+len(c.Sandboxes) == 0 }

// locksOf returns the locks of all records in a change. New records are locked too, because other operations can learn
// of them before the commit ends, for example through the cluster store.
func locksOf(v *cnm.View, change *cnm.Change) (out []Lock) {
	for _, p := range change.Networks {
		out = append(out, OfNetwork(cmp.Or(p.Is, p.Was)))
	}
	for _, id := range change.SandboxIDs() {
		if sb := v.Sandbox(id); sb != nil {
			out = append(out, OfSandbox(sb))
		}
	}
	for _, p := range change.Endpoints {
		out = append(out, OfEndpoint(cmp.Or(p.Is, p.Was)))
	}
	return out
}

// inNetwork is a map key for endpoints: a network ID, plus a sandbox ID or an endpoint name.
type inNetwork struct{ network, other string }

// planner compares a declaration with the records.
type planner struct {
	*Declared
	before    *cnm.View
	after     *cnm.View // the records as they will be after the change planned so far
	change    *cnm.Change
	steps     []Step
	problems  []error
	networks  map[string]*cnm.Network // by name
	sandboxes map[string]*cnm.Sandbox // by container
	attached  map[inNetwork]*cnm.Endpoint
	named     map[inNetwork]*cnm.Endpoint
	all       []*cnm.Endpoint
	// stays holds the IDs of the existing records that the declaration names.
	stays   map[string]bool
	keep    map[string]bool // the entries of Declared.Keep, as a set
	numbers map[uint32]bool // policy numbers in use
}

// Plan computes what a declaration would change, as human-readable steps and as a Change. It has no side effects. The
// error lists every problem found.
func (d *Declared) Plan(v *cnm.View) ([]Step, *cnm.Change, error) {
	p := &planner{
		Declared: d, change: &cnm.Change{Subjects: make(map[string]string)}, networks: make(map[string]*cnm.Network), sandboxes: make(map[string]*cnm.Sandbox),
		attached: make(map[inNetwork]*cnm.Endpoint), named: make(map[inNetwork]*cnm.Endpoint), all: v.Endpoints(), stays: make(map[string]bool),
	}
	p.before, p.after, p.numbers, p.keep = v, v.With(p.change), cnm.PolicyNumbers(v), make(map[string]bool)
	for _, path := range d.Keep {
		p.keep[path] = true
	}
	networks := v.Networks()
	for _, n := range networks {
		p.networks[n.Name] = n
	}
	for _, sb := range v.Sandboxes() {
		if sb.Access.Kind == "" {
			p.sandboxes[sb.ContainerID] = sb
		}
	}
	for _, ep := range p.all {
		p.named[inNetwork{ep.NetworkID, ep.Name}] = ep
		at := inNetwork{ep.NetworkID, ep.SandboxID}
		if ep.SandboxID != "" && (p.attached[at] == nil || p.owns(ep.Labels)) {
			p.attached[at] = ep
		}
	}
	for i := range d.Networks {
		p.network(&d.Networks[i])
	}
	drafts := p.find()
	p.prune(networks)
	for _, f := range drafts {
		p.endpoint(f)
	}
	p.containers(drafts)
	if len(p.problems) > 0 {
		return nil, nil, cnm.E("", cnm.KindOf(p.problems[0]), errors.Join(p.problems...))
	}
	return p.steps, p.change, nil
}

func (p *planner) owns(labels map[string]string) bool { return labels[cnm.LabelOwner] == p.Owner }

func (p *planner) note(verb Verb, step Step, details ...string) {
	step.Verb, step.Details = verb, details
	p.steps = append(p.steps, step)
}

// subject sets the prefix of error messages about the record with the given ID. The prefix is the object's description
// (subject), preceded by its source position (where) if that is known.
func (p *planner) subject(id, where, subject string) {
	if where != "" {
		subject = where + ": " + subject
	}
	p.change.Subjects[id] = subject
}

func (p *planner) refuse(where string, kind cnm.Kind, subject Step, format string, args ...any) {
	err := cnm.E(subject.String(), kind, fmt.Errorf(format, args...))
	if where != "" {
		err = cnm.E(where, kind, err)
	}
	p.problems = append(p.problems, err)
}

// network plans the creation or update of a declared network.
func (p *planner) network(d *DeclaredNetwork) {
	step, was := Step{Kind: kindNetwork, Name: d.Name}, p.networks[d.Name]
	if was == nil && d.External {
		if !p.Rollback {
			p.refuse(d.Where, cnm.NotFound, step, "does not exist, and the file does not define it; check the name, or create the network first")
		}
		return
	}
	if was == nil {
		p.checkNames(d.Where, step, "name", nil, d.Name)
		draft := d.Network
		draft.Policies = slices.Clone(draft.Policies)
		draft.NumberPoliciesAmong(p.numbers)
		p.networks[d.Name] = &draft
		p.change.Networks = append(p.change.Networks, cnm.Pair[cnm.Network]{Is: &draft})
		p.subject(draft.ID, d.Where, step.String())
		p.note(Create, step)
		return
	}
	p.stays[was.ID] = true
	p.editNetwork(d, was)
}

// editNetwork plans the changes to an existing network and its policies.
func (p *planner) editNetwork(d *DeclaredNetwork, was *cnm.Network) {
	step, draft := Step{Kind: kindNetwork, Name: was.Name}, *was
	policies, changed := p.policies(d, &step, was)
	fixed, free := compareNetworks(was, &d.Network)
	switch {
	case d.External:
		free = nil
	case !p.owns(was.Labels):
		if len(changed) > 0 && len(d.Policies) > 0 && !d.Shared {
			p.refuse(d.Where, cnm.Exists, step, "was not declared by %q, so it stays as it is (%s); to declare only policies for it, add external: true", p.Owner, list(changed))
		}
		p.refuseOthers(d.Where, step, was.Labels, slices.Concat(fixed, free))
	case len(fixed) > 0:
		p.refuse(d.Where, cnm.Forbidden, step, "%s: cannot be changed while the network exists; remove the network from the file, apply that, and apply this again", list(fixed))
	default:
		draft.Labels, draft.Attachable, draft.HostAccess, draft.Source = d.Labels, d.Attachable, d.HostAccess, p.sourceAfter(was.Source)
		draft.SetTrustedInterfaces(d.TrustedInterfaces())
	}
	sameSources := slices.EqualFunc(was.Policies, policies, func(a, b cnm.Policy) bool { return a.Source == b.Source })
	sameSettings := draft.Source == was.Source && draft.HostAccess == was.HostAccess && draft.TrustedInterfaces() == was.TrustedInterfaces()
	if len(changed) > 0 || !sameSources || !sameSettings {
		draft.Policies, draft.PolicyRevision = policies, was.PolicyRevision+1
		draft.NumberPoliciesAmong(p.numbers)
	} else if len(free) == 0 {
		return
	}
	p.change.Networks = append(p.change.Networks, cnm.Pair[cnm.Network]{Was: was, Is: &draft})
	if free = append(free, changed...); len(free) > 0 {
		p.note(Edit, step, texts(free)...)
	}
}

// refuseOthers records an error if an existing object differs from the declaration and was created manually or by
// another declaration. A declaration may use such an object as it is, but never change it.
func (p *planner) refuseOthers(where string, step Step, labels map[string]string, differences []difference) {
	if len(differences) == 0 {
		return
	}
	whose := "was created manually"
	if owner := labels[cnm.LabelOwner]; owner != "" {
		whose = fmt.Sprintf("belongs to %q", owner)
	}
	p.refuse(where, cnm.Exists, step, "%s and is different, so it stays as it is (%s); declare it as it is, or choose another name", whose, list(differences))
}

// foundEndpoint is a declared endpoint, together with the existing network, sandbox and endpoint records that it refers
// to.
type foundEndpoint struct {
	*DeclaredEndpoint
	step    Step
	network *cnm.Network
	sandbox *cnm.Sandbox // nil for a service
	was     *cnm.Endpoint
}

// find looks up the existing network, sandbox and endpoint records for each declared endpoint.
func (p *planner) find() []foundEndpoint {
	out := make([]foundEndpoint, 0, len(p.Endpoints))
	for i := range p.Endpoints {
		f := foundEndpoint{DeclaredEndpoint: &p.Endpoints[i]}
		f.step = Step{Kind: kindService, Name: f.Name, Network: f.Network}
		if !f.Balanced {
			f.step.Kind, f.step.Name = kindContainer, f.Container
		}
		if f.network = p.networks[f.Network]; f.network == nil {
			p.refuse(f.Where, cnm.NotFound, f.step, "network %q not found; declare it, or choose an existing one", f.Network)
			continue
		}
		if f.Balanced {
			f.was = p.named[inNetwork{f.network.ID, f.Name}]
		} else if f.sandbox = p.sandboxes[f.Container]; f.sandbox == nil {
			p.refuse(f.Where, cnm.NotFound, f.step, "no such container; start it first, or omit it")
			continue
		} else if f.was = p.attached[inNetwork{f.network.ID, f.sandbox.ID}]; f.was == nil {
			// Reuse a detached endpoint of the same name if an earlier apply of this declaration created it.
			if ep := p.named[inNetwork{f.network.ID, f.endpointName()}]; ep != nil && ep.SandboxID == "" && !ep.Balanced && p.owns(ep.Labels) {
				f.was = ep
			}
		}
		if f.was != nil {
			p.stays[f.was.ID] = true
		}
		out = append(out, f)
	}
	return out
}

func (f *foundEndpoint) endpointName() string {
	if f.Name != "" {
		return f.Name
	}
	return f.sandbox.ContainerID
}

// prune plans the deletion of objects that this declaration created earlier and no longer lists.
func (p *planner) prune(networks []*cnm.Network) {
	gone := make(map[string]*cnm.Network)
	for _, n := range networks {
		switch {
		case p.stays[n.ID]:
		case p.removesNetwork(n):
			gone[n.ID] = n
		case !p.keep["networks/"+n.Name]:
			p.editNetwork(&DeclaredNetwork{External: true}, n) // the network stays, but remove any policies that this declaration added to it
		}
	}
	others := make(map[string][]string)
	for _, ep := range p.all {
		switch {
		case p.stays[ep.ID]:
		case gone[ep.NetworkID] != nil && p.before.IsHostAccess(ep):
			p.change.Endpoints = append(p.change.Endpoints, cnm.Pair[cnm.Endpoint]{Was: ep})
		case p.removesEndpoint(ep), ep.Implied && gone[ep.NetworkID] != nil:
			p.change.Endpoints = append(p.change.Endpoints, cnm.Pair[cnm.Endpoint]{Was: ep})
			if !ep.Implied {
				p.note(Delete, p.stepOf(ep))
			}
		case gone[ep.NetworkID] != nil:
			others[ep.NetworkID] = append(others[ep.NetworkID], ep.Name)
		}
	}
	// Sort the deletions to make the plan deterministic; View.Endpoints returns endpoints in no particular order.
	slices.SortFunc(p.change.Endpoints, func(a, b cnm.Pair[cnm.Endpoint]) int { return compareIDs(a.Was, b.Was) })
	slices.SortFunc(p.steps, Step.compare)
	for _, n := range networks {
		if gone[n.ID] == nil {
			continue
		}
		step := Step{Kind: kindNetwork, Name: n.Name, Disruptive: len(n.Policies) > 0}
		if names := others[n.ID]; len(names) > 0 {
			slices.Sort(names)
			p.refuse("", cnm.Forbidden, step, "is no longer declared, but %q are connected to it outside this declaration of %q; disconnect them first, or declare the network", names, p.Owner)
			continue
		}
		p.change.Networks = append(p.change.Networks, cnm.Pair[cnm.Network]{Was: n})
		p.note(Delete, step)
	}
}

func (p *planner) stepOf(ep *cnm.Endpoint) Step {
	step := Step{Kind: kindService, Name: ep.Name}
	if n := p.before.Network(ep.NetworkID); n != nil {
		step.Network = n.Name
	}
	if !ep.Balanced {
		step.Kind = kindContainer
		if sb := p.after.Sandbox(ep.SandboxID); sb != nil {
			step.Name, step.Disruptive = sb.ContainerID, true
		}
	}
	return step
}

// endpoint plans the creation or update of a service, or of a container's attachment to a network.
func (p *planner) endpoint(f foundEndpoint) {
	if f.sandbox != nil { // a container's ports are published together, so an error may refer to the sandbox instead of the endpoint
		p.subject(f.sandbox.ID, f.Where, fmt.Sprintf("container %q", f.Container))
	}
	p.subject(cmp.Or(f.was, &f.Endpoint).ID, f.Where, f.step.String())
	p.checkEndpointNames(f)
	if f.was == nil {
		draft := f.Endpoint
		draft.NetworkID = f.network.ID
		if f.sandbox != nil {
			draft.Name = f.endpointName()
			join(p.after, &draft, f.sandbox, map[string]int{draft.ID: f.Priority}, p.change)
		}
		p.change.Endpoints = append(p.change.Endpoints, cnm.Pair[cnm.Endpoint]{Is: &draft})
		p.note(Create, f.step)
		return
	}
	fixed, free := compareEndpoints(f.was, &f.Endpoint, f.Priority)
	if len(f.Aliases) > 0 || p.owns(f.was.Labels) {
		free.options("links", f.was.Aliases, f.Aliases)
	}
	if !p.owns(f.was.Labels) {
		p.refuseOthers(f.Where, f.step, f.was.Labels, slices.Concat(fixed, free))
		return
	}
	if len(fixed) > 0 {
		p.refuse(f.Where, cnm.Forbidden, f.step, "%s: cannot be changed in place; remove it from the file, apply that, and apply this again", list(fixed))
		return
	}
	if source := p.sourceAfter(f.was.Source); source != f.was.Source {
		p.change.EditEndpoint(f.was).Source = source
	}
	joins := f.sandbox != nil && f.was.SandboxID == ""
	if len(free) == 0 && !joins {
		return
	}
	draft := p.change.EditEndpoint(f.was)
	draft.Labels, draft.MyAliases, draft.Service, draft.ServiceOptions = f.Labels, f.MyAliases, f.Service, f.ServiceOptions
	draft.PortBindings, draft.IngressPorts, draft.Priority, draft.Aliases = f.PortBindings, f.IngressPorts, f.Priority, f.Aliases
	if joins {
		join(p.after, draft, f.sandbox, map[string]int{draft.ID: f.Priority}, p.change)
		p.note(Create, f.step)
		return
	}
	p.note(Edit, f.step, texts(free)...)
}
