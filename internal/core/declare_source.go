package core

import (
	"fmt"
	"maps"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
)

// This file decides what a declaration may remove. Unrelated files with the same name have the same default owner, so
// each object also records the file that it came from.

func (p *planner) warn(format string, args ...any) {
	if p.Warn != nil {
		p.Warn(fmt.Sprintf(format, args...))
	}
}

// controls reports whether the declaration may remove its owner's objects that have the given source.
func (p *planner) controls(source string) bool {
	return !p.DefaultOwner || source != "" && source == p.Source
}

// removes reports whether an object of the owner that the declaration omits is removed. Path is as in Declared.Keep.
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

// sourceAfter returns the source of an object that the declaration names. An object without one adopts the file, and an
// explicit owner moves the object to it.
func (p *planner) sourceAfter(source string) string {
	if p.Source == "" || p.Rollback || source != "" && p.DefaultOwner {
		return source
	}
	return p.Source
}

// removesNetwork is removes for a network. It keeps one that holds another file's policy, which would be deleted with it.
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

// checkNames refuses the names that break the rule for new names, unless the object already has them.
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
