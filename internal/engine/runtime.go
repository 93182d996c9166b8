package engine

import (
	"context"
	"maps"
	"reflect"
	"slices"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
)

// EditContainer lets a callback modify a sandbox and its endpoints, and commits the result atomically. Nothing is
// committed if the callback changes nothing. The callback receives shallow copies of the records, so it must not modify
// their maps and slices in place. The exceptions are the endpoints' Labels and MyAliases, which are cloned.
func (e *Engine) EditContainer(ctx context.Context, sb *Sandbox, edit func(*Sandbox, []*Endpoint)) (err error) {
	defer e.begin("refresh sandbox")(&err)
	err = e.core.EditSandbox(ctx, sb.ID, func(v *cnm.View, was *cnm.Sandbox) (*cnm.Change, error) {
		is, members := *was, v.Members(was.ID)
		change := &cnm.Change{Sandboxes: []cnm.Pair[cnm.Sandbox]{{Was: was, Is: &is}}}
		drafts := make([]*Endpoint, len(members))
		for i, ep := range members {
			drafts[i] = change.EditEndpoint(ep)
			drafts[i].Labels, drafts[i].MyAliases = maps.Clone(ep.Labels), slices.Clone(ep.MyAliases)
		}
		edit(&is, drafts)
		if err := is.Check(); err != nil {
			return nil, err
		}
		is.PortBindings = cnm.KeepPorts(was.PortBindings, is.PortBindings)
		for _, draft := range drafts {
			if err := draft.Check(); err != nil {
				return nil, err
			}
		}
		if reflect.DeepEqual(&is, was) && slices.EqualFunc(drafts, members, func(a, b *Endpoint) bool { return reflect.DeepEqual(a, b) }) {
			return nil, nil
		}
		return change, nil
	})
	e.core.WidenInterfaces(sb.ID) // the runtime may have configured an interface, even if no record changes
	return named("refresh "+subject(core.OfSandbox(sb)), err)
}
