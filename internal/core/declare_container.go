package core

import (
	"fmt"
	"maps"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// DeclaredContainer holds container-wide labels and published ports. They are added to those that the container was
// started with.
type DeclaredContainer struct {
	Labels map[string]string
	Ports  []cnm.PortBinding
	// Where is the declaration's source position for errors. It may be empty.
	Where string
}

// containers plans the labels and ports of all containers that the declaration names, or has named before.
func (p *planner) containers(attachments []foundEndpoint) {
	declared := make(map[string]DeclaredContainer)
	maps.Copy(declared, p.Containers)
	for _, f := range attachments {
		// Ports cannot be published on an overlay network. Move the attachment's ports to the container as a whole, which
		// publishes them through its gateway network.
		if f.sandbox != nil && f.network.Driver == "overlay" && (f.was == nil || p.owns(f.was.Labels)) {
			c := declared[f.Container]
			c.Ports = slices.Concat(c.Ports, f.PortBindings)
			declared[f.Container] = c
		}
	}
	for _, id := range slices.Sorted(maps.Keys(declared)) {
		if c := declared[id]; p.sandboxes[id] == nil && len(c.Labels)+len(c.Ports) > 0 {
			p.refuse(c.Where, cnm.NotFound, Step{Kind: kindContainer, Name: id}, "no such container; start it first, or omit it")
		}
	}
	var concerned []string
	for id, sb := range p.sandboxes {
		if len(sb.Additions)+len(declared[id].Labels)+len(declared[id].Ports) > 0 {
			concerned = append(concerned, id)
		}
	}
	slices.Sort(concerned)
	for _, id := range concerned {
		sb, step := p.sandboxes[id], Step{Kind: kindContainer, Name: id}
		var was cnm.Addition
		if i := slices.IndexFunc(sb.Additions, p.added); i >= 0 {
			was = sb.Additions[i]
		}
		c, named := declared[id]
		if named || (was.Owner != "" && p.removes("what was declared for "+step.String(), "containers/"+id, was.Source)) {
			p.container(step, sb, was, c)
		}
	}
}

func (p *planner) added(a cnm.Addition) bool { return a.Owner == p.Owner }

// container plans the update of one sandbox's declared labels and ports. The labels and ports in c replace the ones
// that this declaration added earlier.
func (p *planner) container(step Step, sb *cnm.Sandbox, was cnm.Addition, c DeclaredContainer) {
	is := cnm.Addition{Owner: p.Owner, Source: p.sourceAfter(was.Source), Labels: make(map[string]string)}
	if p.Add || !p.controls(is.Source) {
		maps.Copy(is.Labels, was.Labels)
		c.Ports = slices.Concat(was.Ports, c.Ports)
	}
	draft := *sb
	draft.Labels = make(map[string]any)
	maps.Copy(draft.Labels, sb.Labels)
	for key := range was.Labels {
		delete(draft.Labels, key)
	}
	for _, key := range slices.Sorted(maps.Keys(c.Labels)) {
		if own, has := draft.Labels[key]; !has {
			is.Labels[key] = c.Labels[key]
		} else if fmt.Sprint(own) != c.Labels[key] {
			p.refuse(c.Where, cnm.Exists, step, "its label %q is %q, not %q; restart the container without it, or declare it as it is", key, own, c.Labels[key])
		}
	}
	for key, value := range is.Labels {
		draft.Labels[key] = value
	}
	own := slices.DeleteFunc(slices.Clone(sb.PortBindings), func(b cnm.PortBinding) bool { return slices.Contains(was.Ports, b) })
	missing := cnm.Sandbox{PortBindings: missingPorts(own, c.Ports)}
	if err := missing.Check(); err != nil {
		p.refuse(c.Where, cnm.Invalid, step, "%v", err)
	}
	is.Ports = cnm.KeepPorts(was.Ports, missing.PortBindings)
	draft.PortBindings = slices.Concat(own, is.Ports)
	var changed differences
	changed.options("labels", was.Labels, is.Labels)
	changed.add("publish", published(was.Ports), published(is.Ports))
	if len(changed) > 0 {
		p.note(Edit, step, texts(changed)...)
	} else if was.Owner == "" || was.Source == is.Source {
		return
	}
	draft.Additions = slices.DeleteFunc(slices.Clone(sb.Additions), p.added)
	if len(is.Labels)+len(is.Ports) > 0 {
		draft.Additions = append(draft.Additions, is)
	}
	p.subject(sb.ID, c.Where, step.String())
	p.change.Sandboxes = append(p.change.Sandboxes, cnm.Pair[cnm.Sandbox]{Was: sb, Is: &draft})
	for _, ep := range p.before.Members(sb.ID) {
		if p.before.Network(ep.NetworkID).Scope == cnm.Global {
			p.change.EditEndpoint(ep) // republish the endpoint, because other hosts learn a container's labels from its endpoints
		}
	}
}

// missingPorts returns each wanted binding that would publish at least one new port. Ports do not count as new if the
// existing bindings (has), or earlier wanted bindings, already publish them.
func missingPorts(has, wanted []cnm.PortBinding) (out []cnm.PortBinding) {
	seen := make(map[cnm.PortBinding]bool)
	for i, b := range slices.Concat(has, wanted) {
		before := len(seen)
		for offset := range b.Count() {
			one := cnm.PortBinding{Protocol: b.Protocol, HostIP: b.HostIP, Port: b.Port + uint16(offset)}
			if b.HostPort != 0 {
				one.HostPort = b.HostPort + uint16(offset)
			}
			seen[one] = true
		}
		if i >= len(has) && len(seen) > before {
			out = append(out, b)
		}
	}
	return out
}
