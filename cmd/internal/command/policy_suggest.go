package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/internal/suggest"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

func (a *app) policySuggestCommand() *cobra.Command {
	var in suggest.Input
	var filter client.FlowFilter
	var form formatter
	cmd := &cobra.Command{
		Use: "suggest --for SELECTOR", Short: "Print policies that allow the recorded flows, as a file for \"apply\"",
		Long: `Print an egress policy for the containers, and ingress policies if they have accepted connections. First run the
workload during "dnet flows record", or under an egress policy with --audit. Read the file before you apply it.`,
		Example: `  dnet flows record --for app=build
  dnet policy suggest --for app=build > build.yaml
  dnet apply -f build.yaml`,
		Args: exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	flags := cmd.Flags()
	selectorFlag(flags, &filter.For, "label `selector` for the containers, such as app=build")
	flags.StringVar(&in.Name, "name", "", "`prefix` of the policies' names (default: the selector's values)")
	flags.BoolVar(&in.Dropped, "dropped", false, "also allow the connections that policies have dropped")
	flags.DurationVar(&filter.Since, "since", 0, "use only flows of the last `duration`, such as 10m (default: all that are retained)")
	flags.BoolVar(&filter.Local, "local", false, "only this host (default: all hosts of the cluster)")
	bindFormat[httpapi.Declaration](a, cmd, &form, "yaml", "o")
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		in.For, in.Name = filter.For, cmp.Or(in.Name, suggest.Name(filter.For))
		switch {
		case len(in.For) == 0:
			return cnm.E("", cnm.Invalid, errors.New("missing flag: --for SELECTOR"))
		case form.text == "table":
			return invalid("format", "table", "not supported for declarations; want yaml, json or a template")
		}
		if err := (&cnm.Policy{Name: in.Name + "-ingress-16"}).Check(); err != nil {
			return err
		}
		return a.suggest(ctx, c, in, filter, &form)
	})
	return cmd
}

func (a *app) suggest(ctx context.Context, c *client.Client, in suggest.Input, filter client.FlowFilter, form *formatter) error {
	report, err := c.Flows(ctx, filter)
	if err != nil {
		return err
	}
	a.warnOfFlowHosts(nil, report.Hosts)
	in.Flows = report.Flows
	if in.Egress, err = c.EgressPolicies(ctx, ""); err != nil {
		return err
	}
	networks, err := c.Networks(ctx, client.NetworkFilter{})
	if err != nil {
		return err
	}
	for _, n := range networks {
		in.Networks = append(in.Networks, n.Name)
		if n.Scope == string(cnm.Global) {
			in.Shared = append(in.Shared, n.Name)
		}
	}
	out := suggest.Policies(in)
	selector := cnm.FormatSelector(in.For)
	if len(out.Networks) == 0 {
		advice := "run the workload after: " + shellcmd.New("dnet flows record").Flag("--for", selector).String()
		if len(in.Flows) > 0 && !in.Dropped {
			advice += ", or add --dropped"
		}
		return cnm.E(fmt.Sprintf("containers with %q", selector), cnm.NotFound, errors.New("no connections were recorded; "+advice))
	}
	if form.text != "yaml" {
		a.warn(out.Notes)
		return form.print(out.Declaration)
	}
	for _, note := range out.Notes {
		quoted := strconv.QuoteToASCII(note) // escape non-ASCII characters, some of which YAML treats as line breaks
		a.printf("# %s\n", quoted[1:len(quoted)-1])
	}
	return form.print(out.Declaration)
}
