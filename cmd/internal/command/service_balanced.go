package command

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/util/plaintext"
)

// nameWidth is the maximum width of a service or network name in the table of services. It leaves room on the line for
// an IPv6 VIP and the backend count.
const nameWidth = 24

const floatingUsage = "keep each IP address of --publish on one live host, which announces it or runs its configured command"

// floatingHolders formats each floating address with the host that currently has it, as in "192.0.2.100 on rack1".
func floatingHolders(addresses []httpapi.FloatingAddress) string {
	var out []string
	for _, a := range addresses {
		text := a.Address.String() + " on " + cmp.Or(plaintext.Sanitize(a.Host), "no host")
		if a.CommandError != "" {
			text += " (command failed: " + plaintext.Sanitize(a.CommandError) + ")"
		} else if a.Pending {
			text += " (command running)"
		}
		out = append(out, text)
	}
	return strings.Join(out, ", ")
}

// memberNames returns a function that lists a service's backends by the names of their containers. Endpoint.Members has
// each backend's first DNS name instead, which can be an ID, or the same for all.
func memberNames(ctx context.Context, c *client.Client, network string, endpoints []httpapi.Endpoint) (func(httpapi.Endpoint) string, error) {
	containers := make(map[string]string, len(endpoints))
	for _, e := range endpoints {
		containers[e.ID] = e.ContainerName
	}
	members := make(map[string][]string)
	if slices.ContainsFunc(endpoints, func(e httpapi.Endpoint) bool { return len(e.Members) > 0 }) {
		services, err := c.BalancedServices(ctx, network)
		if err != nil {
			return nil, err
		}
		for _, s := range services {
			for _, m := range s.Members {
				members[s.ID] = append(members[s.ID], cmp.Or(containers[m.ID], m.Name))
			}
		}
	}
	return func(e httpapi.Endpoint) string { return cutNames(members[e.ID]) }, nil
}

// floatingWarnings describes what is wrong with floating addresses, for which the table of services has no room.
func floatingWarnings(addresses []httpapi.FloatingAddress) (out []string) {
	for _, a := range addresses {
		if a.Fault != "" {
			out = append(out, fmt.Sprintf("floating address %s: %s", a.Address, plaintext.Sanitize(a.Fault)))
		}
		if a.CommandError != "" {
			out = append(out, fmt.Sprintf("floating address %s: the command of host %q failed: %s", a.Address, a.Host, plaintext.Sanitize(a.CommandError)))
		}
	}
	return out
}

// listBalanced prints the load-balanced services among the given endpoints. Its table has different columns from the
// ordinary list of endpoints, but --filter and --format use the same fields in both lists.
func (a *app) listBalanced(ctx context.Context, c *client.Client, flags *listFlags, network string, endpoints []httpapi.Endpoint) error {
	services, err := c.BalancedServices(ctx, network)
	if err != nil {
		return err
	}
	byID := make(map[string]httpapi.BalancedService, len(services))
	for _, s := range services {
		byID[s.ID] = s
	}
	endpoints = slices.DeleteFunc(endpoints, func(e httpapi.Endpoint) bool { return byID[e.ID].ID == "" })
	v := serviceView()
	if flags.quiet || flags.form.text != "table" {
		return v.show(a, flags, endpoints)
	}
	var rows []httpapi.BalancedService
	for _, e := range v.keep(endpoints, flags.filters) {
		rows = append(rows, byID[e.ID])
	}
	for line := range strings.Lines(balancedTable(rows, flags.whole)) {
		a.printf("%s\n", strings.TrimSuffix(line, "\n"))
	}
	for _, s := range rows {
		a.warn(append(floatingWarnings(s.Floating), s.Warnings...))
	}
	return nil
}

// balancedTable renders the table of load-balanced services. Unless the "whole" parameter is true, it shortens cells to
// fit in lineWidth and shows only one VIP per service.
func balancedTable(services []httpapi.BalancedService, whole bool) string {
	shorten := func(text string, width int) string {
		if runes := []rune(text); !whole && len(runes) > width {
			return string(runes[:width-1]) + "…"
		}
		return text
	}
	var table, out strings.Builder
	w := tabwriter.NewWriter(&table, 0, 1, 3, ' ', 0)
	_, _ = fmt.Fprintln(w, "NAME\tNETWORK\tVIP\tREADY\tPORTS")
	for _, s := range services {
		var vips, ports []string
		for i, address := range s.Addresses {
			if i == 0 || whole {
				vips = append(vips, address.String())
			}
		}
		if s.EndpointMode == "dnsrr" {
			vips = []string{"(dnsrr)"}
		}
		for _, port := range s.IngressPorts {
			text := arrow(port)
			if i := slices.IndexFunc(s.Floating, func(a httpapi.FloatingAddress) bool { return a.Address == port.HostIP }); i >= 0 {
				text += " on " + cmp.Or(plaintext.Sanitize(s.Floating[i].Host), "no host")
			}
			ports = append(ports, text)
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%d/%d\t%s\n", shorten(s.Name, nameWidth), shorten(s.Network, nameWidth),
			strings.Join(vips, " "), s.Ready, len(s.Members), strings.Join(ports, ", "))
	}
	_ = w.Flush()
	for line := range strings.Lines(table.String()) {
		out.WriteString(shorten(strings.TrimRight(line, " \n"), lineWidth) + "\n")
	}
	return out.String()
}
