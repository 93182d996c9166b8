package command

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/internal/declaration"
	"github.com/docker/libnetwork/cmd/internal/foreign"
	"github.com/docker/libnetwork/cmd/internal/inputfile"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

func (a *app) importCommand() *cobra.Command {
	var owner string
	var dryRun, beside, print bool
	var form formatter
	cmd := &cobra.Command{
		Use: "import [FILE...]", Short: "Import networks from Docker, podman or CNI",
		Long: `Create networks from the output of "docker network inspect" or "podman network inspect", CNI configuration lists or
netavark files. Input comes from files, directories or the standard input. If a step fails, no network is created. Notes name
the settings that are not imported.

If the other engine still uses a subnet or bridge on this host, remove its network first or use --beside.`,
		Example: `  docker network inspect web db | dnet import --dry-run
  dnet import /etc/containers/networks
  docker network inspect web | dnet import --print > web.yaml   # to change it, for: dnet apply -f web.yaml`,
		Args: func(*cobra.Command, []string) error { return nil },
	}
	cmd.Flags().StringVar(&owner, "owner", "dnet-import", "`name` of the declaration that will own the networks")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only show what would be created")
	cmd.Flags().BoolVar(&beside, "beside", false, "choose new subnets and bridge names, so that the other engine can keep its networks")
	cmd.Flags().BoolVar(&print, "print", false, "only print the networks as a file for \"dnet apply\"")
	cmd.MarkFlagsMutuallyExclusive("dry-run", "print")
	addFormat[httpapi.ApplyReport](a, cmd, &form, "table")
	cmd.RunE = func(cmd *cobra.Command, files []string) error {
		networks, err := a.foreignNetworks(files)
		if err != nil {
			return err
		}
		if beside {
			networks.Beside()
		}
		for _, note := range networks.Notes {
			a.notef("note: %s\n", note)
		}
		if len(networks.ByName) == 0 {
			return cnm.E("", cnm.Invalid, errors.New("no network can be imported; see the notes above"))
		}
		declared := httpapi.Apply{Owner: owner, Add: true, Declaration: httpapi.Declaration{Networks: networks.ByName}, Places: make(map[string]string)}
		if print {
			return (&formatter{app: a, text: "yaml"}).print(declared.Declaration)
		}
		for name, place := range networks.Places {
			declared.Places["networks/"+name] = place
		}
		return a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
			_, err := a.declare(ctx, c, declared, dryRun, &form, "run the same command without --dry-run")
			if errors.Is(err, cnm.Forbidden) && !beside {
				return advise(err, "to keep the other engine's networks, add --beside to choose other subnets")
			}
			return err
		})(cmd, nil)
	}
	return cmd
}

// foreignNetworks reads all files, or the standard input if there are none.
func (a *app) foreignNetworks(files []string) (networks foreign.Networks, err error) {
	if len(files) == 0 {
		if a.Stdin == nil || term.IsTerminal(int(a.Stdin.Fd())) {
			return networks, cnm.E("", cnm.Invalid, errors.New("missing input: specify files, or pipe networks in: docker network inspect web | dnet import"))
		}
		files = []string{declaration.Stdin}
	}
	var problems []error
	for i := 0; i < len(files); i++ {
		file := files[i]
		if entries, err := os.ReadDir(file); err == nil {
			for _, entry := range entries {
				if slices.Contains([]string{".json", ".conf", ".conflist"}, filepath.Ext(entry.Name())) {
					files = append(files, filepath.Join(file, entry.Name()))
				} else if filepath.Ext(entry.Name()) != ".lock" {
					networks.Notes = append(networks.Notes, filepath.Join(file, entry.Name())+": not read: the name does not end in .json, .conf or .conflist")
				}
			}
			continue
		}
		text, err := inputfile.Read(file, a.Stdin, inputfile.MaxImportSize)
		if err == nil {
			err = networks.Read(inputfile.Name(file), text)
		}
		if err != nil {
			problems = append(problems, err)
		}
	}
	if len(problems) > 0 {
		return networks, cnm.E("", cnm.KindOf(problems[0]), errors.Join(problems...))
	}
	return networks, nil
}
