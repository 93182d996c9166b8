package command

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/internal/cnm"
)

func (a *app) inspectCommand() *cobra.Command {
	var form formatter
	var kind string
	cmd := &cobra.Command{
		Use: "inspect NAME...", Short: "Show containers, networks or endpoints in detail",
		Long:    "Show the container, network or endpoint with the given name or ID, searched in that order.",
		Example: "  dnet inspect www\n  dnet inspect -f '{{.NetworkSettings.IPAddress}}' www",
		Args:    atLeast("NAME"), ValidArgsFunction: a.completeSandboxes,
	}
	cmd.Flags().StringVar(&kind, "type", "", "search only this type: container, network or endpoint")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, args []string) error {
		if err := checkNames("name", args); err != nil {
			return err
		}
		kinds := []string{"container", "network", "endpoint"}
		finds := map[string]func(string) (any, error){
			"container": func(name string) (any, error) { return c.Sandbox(ctx, name) },
			"network":   func(name string) (any, error) { return c.Network(ctx, name) },
			"endpoint":  func(name string) (any, error) { return c.Endpoint(ctx, name) },
		}
		if kind != "" {
			if finds[kind] == nil {
				return invalid("type", kind, "want container, network or endpoint")
			}
			kinds = []string{kind}
		}
		return inspect(&form, args, func(name string) (any, error) {
			for _, kind := range kinds {
				if found, err := finds[kind](name); !errors.Is(err, cnm.NotFound) {
					return found, err
				}
			}
			return nil, cnm.E(fmt.Sprintf("inspect %q", name), cnm.NotFound, errors.New("no such name or ID"))
		})
	})
	bindInspect[any](a, cmd, &form)
	return cmd
}
