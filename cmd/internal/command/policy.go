package command

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

func (a *app) policyCommand() *cobra.Command {
	return group(&cobra.Command{
		Use: "policy", Short: "Manage network policies",
		Long: `A container that no policy selects accepts all traffic. A selected container accepts only replies and what
one of its policies allows. Egress policies limit in the same way where it may connect to.
In POLICY.NETWORK, omit .NETWORK if the name is unique.`,
	},
		a.policyCreateCommand(), a.policyListCommand(), a.policyInspectCommand(), a.policyRemoveCommand(), a.policySuggestCommand())
}

func (a *app) policyCreateCommand() *cobra.Command {
	var to string
	var labels []string
	var create httpapi.PolicyCreate
	var egress egressFlags
	cmd := &cobra.Command{
		Use: "create POLICY[.NETWORK]", Short: "Create an ingress or egress policy and print its name",
		Example: `  dnet policy create db.shop --to app=db --from app=web --port 5432
  dnet policy create office.shop --to app=web --from 192.0.2.0/24 --port 443
  dnet policy create closed.shop --from none
  dnet policy create build.ci --egress --for app=build --allow '*.example.org:443' --allow 192.0.2.0/24:5432`,
		Args: exactly("POLICY[.NETWORK]"), ValidArgsFunction: cobra.NoFileCompletions,
	}
	flags := cmd.Flags()
	flags.StringVar(&create.Network, "network", "", "`network` of the containers, in place of .NETWORK")
	flags.StringVar(&to, "to", "", "label `selector` for the protected containers, such as app=db or app=db,tier=back (default: the whole network)")
	flags.StringArrayVar(&create.From, "from", nil, "source `selector`: container labels, an address, a subnet, network:NAME, all, or none; repeatable")
	flags.StringArrayVar(&create.Ports, "port", nil, "`port` that may be reached, such as 80, 53/udp, 8000-8100/tcp or icmp; repeatable (default: all, of all protocols)")
	flags.StringArrayVar(&labels, "label", nil, "`key=value` of the policy itself; repeatable")
	egress.bind(flags)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, args []string) (err error) {
		name, network, dotted := strings.Cut(args[0], ".")
		if dotted && create.Network != "" && create.Network != network {
			return invalid("policy", args[0], fmt.Sprintf("is in another network than --network %s", create.Network))
		}
		create.Name = name
		if dotted {
			create.Network = network
		}
		if to != "" {
			if create.To, err = cnm.ParseSelector(to); err != nil {
				return err
			}
		}
		if create.Labels, err = parsePairs("label", labels); err != nil {
			return err
		}
		if create.Egress, err = egress.rule(flags, args[0]); err != nil {
			return err
		}
		if len(create.From) == 0 && create.Egress == nil {
			return invalid("policy", args[0], "specify the allowed sources: --from app=web, --from 10.0.0.0/8, --from all or --from none")
		}
		if slices.Equal(create.From, []string{cnm.PolicyNobody}) {
			create.From = []string{} // send "--from none" as an empty list, which daemons of all releases accept
		}
		made, err := c.CreatePolicy(ctx, create)
		if err != nil {
			return err
		}
		a.printf("%s\n", made)
		created, err := c.Policy(ctx, made)
		if err != nil {
			created.Warnings = []string{"the policy was created, but its selectors were not checked: " + err.Error()}
		}
		a.warn(created.Warnings)
		return nil
	})
	return cmd
}

// egressFlags holds the flags of an egress policy.
type egressFlags struct {
	on       bool
	selector string
	httpapi.EgressRule
}

func (e *egressFlags) bind(flags *pflag.FlagSet) {
	flags.BoolVar(&e.on, "egress", false, "limit where the containers may connect to, on all their networks")
	flags.StringVar(&e.selector, "for", "", "with --egress: label `selector` for the restricted containers (default: the whole network)")
	flags.StringArrayVar(&e.Allow, "allow", nil,
		"with --egress: `destination`[:PORT]: a DNS name, *.DOMAIN, an address, a subnet, container labels, service:NAME, all, or none; "+
			"network:NAME,LABELS for containers of another network; lookup:NAME for DNS queries only; repeatable")
	flags.BoolVar(&e.Audit, "audit", false, "with --egress: log what would be dropped, and drop nothing")
	flags.StringVar(&e.KeepOpen, "keep-open", "", "with --egress: `duration` for which the address of an allowed name stays open after its last use (default 5m)")
}

// rule returns the egress rule that the flags describe, or nil for an ingress policy.
func (e *egressFlags) rule(flags *pflag.FlagSet, policy string) (_ *httpapi.EgressRule, err error) {
	for _, name := range []string{"for", "allow", "audit", "keep-open"} {
		if !e.on && flags.Changed(name) {
			return nil, invalid("policy", policy, "--"+name+" is for egress policies; add --egress")
		}
	}
	switch {
	case !e.on:
		return nil, nil
	case flags.Changed("to") || flags.Changed("from") || flags.Changed("port"):
		return nil, invalid("policy", policy, "--to, --from and --port are for ingress policies; use --for, and --allow as in example.org:443")
	case len(e.Allow) == 0:
		return nil, invalid("policy", policy, "specify the allowed destinations: --allow example.org:443, --allow 10.0.0.0/8, --allow app=db or --allow none")
	case flags.Changed("for"):
		e.For, err = cnm.ParseSelector(e.selector)
	}
	return &e.EgressRule, err
}

// allPolicies returns a network's ingress policies followed by its egress policies. If network is empty, it returns the
// policies of all networks.
func allPolicies(ctx context.Context, c *client.Client, network string) ([]httpapi.Policy, error) {
	ingress, err := c.Policies(ctx, network)
	if err != nil {
		return nil, err
	}
	egress, err := c.EgressPolicies(ctx, network)
	return append(ingress, egress...), err
}

// shownPolicy holds the table cells of a policy. For an egress policy, the FROM column selects the restricted
// containers, and the TO column lists the allowed destinations, each with its own ports.
type shownPolicy struct{ kind, to, from, ports string }

func showPolicy(p httpapi.Policy) shownPolicy {
	or := func(texts []string, none string) string { return cmp.Or(strings.Join(texts, " "), none) }
	e := p.Egress
	if e == nil {
		return shownPolicy{"ingress", cnm.FormatSelector(p.To), or(p.From, cnm.PolicyNobody), or(p.Ports, cnm.PolicyEverybody)}
	}
	const listed = 5
	out := shownPolicy{kind: "egress", to: or(e.Allow[:min(len(e.Allow), listed)], cnm.PolicyNobody), from: cnm.FormatSelector(e.For)}
	if len(e.Allow) > listed {
		out.to += fmt.Sprintf(" and %d more", len(e.Allow)-listed)
	}
	if e.Audit {
		out.kind = "egress (audit)"
	}
	return out
}

func policyView() view[httpapi.Policy] {
	whole := func(p httpapi.Policy) string { return p.Name + "." + p.Network }
	return view[httpapi.Policy]{
		id: whole, idIsName: true,
		columns: []column[httpapi.Policy]{
			{"NAME", func(p httpapi.Policy, _ bool) string { return p.Name }},
			{"NETWORK", func(p httpapi.Policy, _ bool) string { return p.Network }},
			{"TO", func(p httpapi.Policy, _ bool) string { return showPolicy(p).to }},
			{"FROM", func(p httpapi.Policy, _ bool) string { return showPolicy(p).from }},
			{"PORTS", func(p httpapi.Policy, _ bool) string { return showPolicy(p).ports }},
			{"CONTAINERS", func(p httpapi.Policy, _ bool) string { return strings.Join(p.Containers, " ") }},
			{"TYPE", func(p httpapi.Policy, _ bool) string { return showPolicy(p).kind }},
		},
		named: map[string]func(httpapi.Policy) string{
			"CONTAINERS": func(p httpapi.Policy) string { return cutNames(p.Containers) },
		},
		filters: map[string]func(httpapi.Policy, string) bool{
			"label":   func(p httpapi.Policy, value string) bool { return hasLabel(p.Labels, value) },
			"name":    func(p httpapi.Policy, value string) bool { return strings.Contains(p.Name, value) },
			"network": func(p httpapi.Policy, value string) bool { return p.Network == value },
		},
	}
}

func (a *app) policyListCommand() *cobra.Command {
	var flags listFlags
	var network string
	v := policyView()
	cmd := &cobra.Command{
		Use: "ls", Aliases: []string{"list"}, Short: "List policies",
		Args: exactly(), ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().StringVar(&network, "network", "", "list only this `network`")
	bindList(a, cmd, v, &flags)
	cmd.RunE = a.asking(func(ctx context.Context, c *client.Client, _ []string) error {
		if err := v.check(&flags); err != nil {
			return err
		}
		found, err := allPolicies(ctx, c, network)
		if err != nil {
			return err
		}
		return v.show(a, &flags, found)
	})
	return cmd
}

func (a *app) policyInspectCommand() *cobra.Command {
	var form formatter
	cmd := &cobra.Command{
		Use: "inspect POLICY[.NETWORK]...", Short: "Show policies, with the containers that they select",
		Args: atLeast("POLICY[.NETWORK]"), ValidArgsFunction: a.names(policyNames),
		RunE: a.asking(func(ctx context.Context, c *client.Client, args []string) error {
			return inspect(&form, args, func(name string) (httpapi.Policy, error) { return c.Policy(ctx, name) })
		}),
	}
	bindInspect[httpapi.Policy](a, cmd, &form)
	return cmd
}

func (a *app) policyRemoveCommand() *cobra.Command {
	return &cobra.Command{
		Use: "rm POLICY[.NETWORK]...", Aliases: []string{"remove"}, Short: "Delete policies",
		Args: atLeast("POLICY[.NETWORK]"), ValidArgsFunction: a.names(policyNames),
		RunE: a.asking(func(ctx context.Context, c *client.Client, args []string) error {
			return a.eachOf(args, func(name string) error { return c.DeletePolicy(ctx, name) })
		}),
	}
}

func policyNames(ctx context.Context, c *client.Client) (out []string, err error) {
	policies, err := allPolicies(ctx, c, "")
	for _, p := range policies {
		out = append(out, p.Name+"."+p.Network)
	}
	return out, err
}
