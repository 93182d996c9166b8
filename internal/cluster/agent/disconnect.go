package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/libnetwork/internal/cnm"
)

// This file deals with the containers that are still on cluster networks when their host leaves the cluster.

// InUseError says that this host cannot leave its cluster, because it has endpoints on cluster networks.
type InUseError struct {
	// Users names the containers, services and unused endpoints.
	Users []string
	// Containers is true if there is a container among them.
	Containers bool
}

// Error names the first few users.
func (e InUseError) Error() string {
	const most = 5
	text := "this host still has " + strings.Join(e.Users[:min(len(e.Users), most)], ", ")
	if len(e.Users) > most {
		text += fmt.Sprintf(", and %d more", len(e.Users)-most)
	}
	return text + " on cluster networks"
}

func newInUseError(v *cnm.View, endpoints []*cnm.Endpoint) InUseError {
	var out InUseError
	for _, ep := range endpoints {
		switch sb := v.Sandbox(ep.SandboxID); {
		case sb != nil:
			out.Containers = true
			name := cmp.Or(cnm.RuntimeName(sb, v.Members(sb.ID)), cnm.ShortenID(sb.ContainerID))
			out.Users = append(out.Users, fmt.Sprintf("container %q", name))
		case ep.Balanced:
			out.Users = append(out.Users, fmt.Sprintf("service %q", ep.Name))
		default:
			out.Users = append(out.Users, fmt.Sprintf("endpoint %q", cnm.ShortenID(ep.Name)))
		}
	}

	slices.Sort(out.Users)
	out.Users = slices.Compact(out.Users)
	return out
}

// disconnect deletes a container's endpoints on cluster networks. If their policies restrict the container, the same commit closes
// it, because it may keep running with another interface, such as the one on Docker's gateway bridge.
func (a *Agent) disconnect(ctx context.Context, sandboxID string) error {
	err := a.core.EditSandbox(ctx, sandboxID, func(v *cnm.View, sb *cnm.Sandbox) (*cnm.Change, error) {
		change := &cnm.Change{}
		var lost []*cnm.Endpoint
		keepsInterface := sb.Namespace.Kind == cnm.Handover || sb.Runtime.Uplink.Gateway != ""
		for _, ep := range v.Members(sb.ID) {
			n := v.Network(ep.NetworkID)
			if isGlobal(n) {
				lost = append(lost, ep)
				change.Endpoints = append(change.Endpoints, cnm.Pair[cnm.Endpoint]{Was: ep})
			} else if n != nil && !n.IsGateway() { // the gateway endpoint goes with the last endpoint that needs it
				keepsInterface = true
			}
		}

		if len(lost) == 0 { // an earlier call has deleted them all
			return nil, nil
		}
		if closure := cnm.ClosureWithout(v, sb, lost); keepsInterface && closure != sb.Closed {
			draft := *sb
			draft.Closed = closure
			change.Sandboxes = []cnm.Pair[cnm.Sandbox]{{Was: sb, Is: &draft}}
		}
		return change, nil
	})
	if errors.Is(err, cnm.NotFound) {
		return nil
	}
	return err
}
