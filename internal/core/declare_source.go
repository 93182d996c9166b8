package core

import (
	"fmt"
	"maps"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// This file decides which objects a declaration may remove. Unrelated files with the same name get the same default
// Declared.Owner, so each object also records the path of the file that it came from.

func (p *planner) warn(format string, args ...any) {
	if p.Warn != nil {
		p.Warn(fmt.Sprintf(format, args...))
	}
}

// controls reports whether the declaration may delete an object that has the declaration's Owner label. The "source"
// parameter is the path of the file that declared the object.
func (p *planner) controls(source string) bool {
	return !p.DefaultOwner || (source != "" && source == p.Source)
}

// removes reports whether to delete an object that has the declaration's Owner label but is no longer declared. If the
// object came from a different or unknown file, removes may keep the object, and then adds a warning. The "path"
// parameter identifies the object in the syntax of Declared.Keep, such as "networks/web".
func (p *planner) removes(subject, path, source string) bool {
	switch {
	case p.Add || p.keep[path]:
	case p.controls(source):
		return true
	case source == "":
		p.warn("%s is kept: it has no recorded source file; --owner %q would remove it", subject, p.Owner)
	default:
		p.warn("%s is kept: it comes from %s; --owner %q would remove it", subject, source, p.Owner)
	}
	return false
}

// sourceAfter returns the file path to record as the origin of a declared object. The "source" parameter is the
// currently recorded path. The declaration's own path replaces the recorded path in two cases: no path is recorded yet,
// or the user set Declared.Owner explicitly. A rollback always keeps the recorded path.
func (p *planner) sourceAfter(source string) string {
	if p.Source == "" || p.Rollback || (source != "" && p.DefaultOwner) {
		return source
	}
	return p.Source
}

// removesNetwork reports whether to delete a network that is no longer declared. A network is kept if it holds a policy
// from another file, which would be deleted with it.
func (p *planner) removesNetwork(n *cnm.Network) bool {
	subject := Step{Kind: kindNetwork, Name: n.Name}.String()
	if !p.owns(n.Labels) || !p.removes(subject, "networks/"+n.Name, n.Source) {
		return false
	}
	for _, policy := range n.Policies {
		if owner := policy.Labels[cnm.LabelOwner]; owner != "" && (owner != p.Owner || !p.controls(policy.Source)) {
			p.warn("%s is kept: its policy %q comes from another file; delete the policy first", subject, policy.Name)
			return false
		}
	}
	return true
}

func (p *planner) removesEndpoint(ep *cnm.Endpoint) bool {
	if !p.owns(ep.Labels) {
		return false
	}
	step := p.stepOf(ep)
	return p.removes(step.String(), step.Kind+"s/"+step.Name, ep.Source)
}

// checkNames records a problem for each name that fails cnm.CheckNewName, unless the object already has that name.
func (p *planner) checkNames(where string, step Step, what string, existing []string, names ...string) {
	for _, name := range names {
		if err := cnm.CheckNewName(what, name); err != nil && !p.Rollback && !slices.Contains(existing, name) {
			p.refuse(where, cnm.Invalid, step, "%v", err)
		}
	}
}

func (p *planner) checkEndpointNames(f foundEndpoint) {
	var aliases []string
	var links map[string]string
	if f.was != nil {
		aliases, links = f.was.MyAliases, f.was.Aliases
	} else if f.Balanced {
		p.checkNames(f.Where, f.step, "name", nil, f.Name)
	}
	p.checkNames(f.Where, f.step, "alias", aliases, f.MyAliases...)
	if len(f.Aliases) > 0 {
		p.checkNames(f.Where, f.step, "link", slices.Collect(maps.Keys(links)), slices.Sorted(maps.Keys(f.Aliases))...)
	}
}
