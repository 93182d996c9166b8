package command

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/internal/declaration"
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
		"with Docker, use dnet compose up instead, which also applies the policies; otherwise start each with: "+
			shellcmd.New("dnet run -d --network none").Flag("--name", names[0]).String()+" PROGRAM")
}

// placePorts moves a Compose project's ports off the networks that cannot publish them. A Compose file does not describe
// its external networks, so the daemon is asked.
func (a *app) placePorts(ctx context.Context, c *client.Client, project declaration.Declared) error {
	existing, err := c.Networks(ctx, client.NetworkFilter{})
	if err != nil {
		return err
	}
	for _, note := range project.PlacePorts(existing) {
		a.notef("note: %s\n", note)
	}
	return nil
}
