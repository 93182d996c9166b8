package command

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/internal/declaration"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

// wantContainers returns an error if any of a Compose project's containers do not exist. The error lists them. The
// check is needed because "dnet apply" does not create containers.
func wantContainers(ctx context.Context, c *client.Client, project declaration.Declared) error {
	there, err := c.Sandboxes(ctx, client.SandboxFilter{})
	if err != nil {
		return err
	}
	missing := maps.Clone(project.Containers)
	for _, sandbox := range there {
		delete(missing, sandbox.ContainerID)
	}
	if len(missing) == 0 {
		return nil
	}
	names := slices.Sorted(maps.Keys(missing))
	return advise(cnm.E("", cnm.NotFound, fmt.Errorf("project %q: containers not found: %s", project.Owner, strings.Join(names, ", "))),
		"start each with: "+shellcmd.New("dnet run -d --network none").Flag("--name", names[0]).String()+" PROGRAM")
}

// avoidInternal corrects a Compose project that publishes ports on an existing internal network. A Compose file does
// not say whether an existing network is internal, so the daemon is asked. Each affected port is moved from the network
// attachment to the container itself. The port is then published on the network that provides the container's default
// route.
func (a *app) avoidInternal(ctx context.Context, c *client.Client, project httpapi.Declaration) error {
	existing, err := c.Networks(ctx, client.NetworkFilter{})
	if err != nil {
		return err
	}
	internal := make(map[string]bool)
	for _, n := range existing {
		internal[n.Name] = n.Internal
	}
	for _, id := range slices.Sorted(maps.Keys(project.Containers)) {
		container, reachable := project.Containers[id], false
		container.Networks = maps.Clone(container.Networks) // copy before editing: a service's replicas share one map
		for name, attachment := range container.Networks {
			reachable = reachable || !internal[name] && !project.Networks[name].Internal
			if internal[name] {
				container.Ports, attachment.Ports = slices.Concat(container.Ports, attachment.Ports), nil
				container.Networks[name] = attachment
			}
		}
		if !reachable && len(container.Networks) > 0 && len(container.Ports) > 0 {
			a.notef("note: container %q is in internal networks only: its ports are not published\n", id)
			container.Ports = nil
		}
		project.Containers[id] = container
	}
	return nil
}
