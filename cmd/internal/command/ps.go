package command

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/httpapi"
)

// containerView lists sandboxes as containers, as docker ps does.
func containerView() view[httpapi.Sandbox] {
	v := sandboxView()
	v.columns = []column[httpapi.Sandbox]{
		{"CONTAINER", func(s httpapi.Sandbox, whole bool) string {
			return cutName(cmp.Or(s.RuntimeName, s.ContainerID), whole)
		}},
		{"NETWORKS", func(s httpapi.Sandbox, _ bool) string { return strings.Join(networksOf(s), " ") }},
		{"ADDRESSES", func(s httpapi.Sandbox, _ bool) string {
			var out []string
			for _, e := range s.Endpoints {
				if addresses := addressesOf(e); addresses != "" {
					out = append(out, addresses)
				}
			}
			return strings.Join(out, " ")
		}},
		{"PORTS", func(s httpapi.Sandbox, _ bool) string { return portsOf(s) }},
	}
	v.id = func(s httpapi.Sandbox) string { return s.ContainerID }
	v.filters["name"] = func(s httpapi.Sandbox, v string) bool {
		return strings.Contains(s.ContainerID, v) || strings.Contains(s.RuntimeName, v)
	}
	return v
}

func (a *app) psCommand() *cobra.Command {
	cmd := a.sandboxes(&cobra.Command{
		Use: "ps", Short: "List containers with their networks, addresses and ports",
		Example: "  dnet ps --filter network=web\n  dnet ps --tree\n  dnet ps --format '{{.ContainerID}} {{range .Endpoints}}{{.Addresses}}{{end}}'",
	}, containerView())
	tree := cmd.Flags().Bool("tree", false, "show a tree of networks, containers and services across all hosts")
	list := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*tree {
			return list(cmd, args)
		}
		for _, name := range []string{"filter", "format", "quiet", "no-trunc"} {
			if f := cmd.Flags().Lookup(name); f.Changed {
				return invalid("flag", "--"+name, "cannot be combined with --tree; omit one of them")
			}
		}
		return a.asking(a.showTree)(cmd, args)
	}
	return cmd
}

// portsOf formats a container's published ports, without duplicates. It shows the reserved host ports if the container
// has endpoints, and otherwise the requested ones.
func portsOf(s httpapi.Sandbox) string {
	var out []string
	for _, e := range s.Endpoints {
		for _, p := range e.Ports {
			if text := arrow(p); !slices.Contains(out, text) {
				out = append(out, text)
			}
		}
	}
	if len(s.Endpoints) == 0 {
		for _, p := range s.Ports {
			out = append(out, arrow(p))
		}
	}
	return strings.Join(out, ", ")
}

// arrow returns a published port as HOST:PORT->PORT/PROTOCOL.
func arrow(p httpapi.PortMapping) string {
	host := "*"
	if p.HostIP.IsValid() && !p.HostIP.IsUnspecified() {
		host = p.HostIP.String()
		if p.HostIP.Is6() {
			host = "[" + host + "]"
		}
	} else if p.HostIP == netip.IPv6Unspecified() {
		host = "[::]"
	} else if p.HostIP.IsValid() {
		host = p.HostIP.String()
	}
	protocol := p.Protocol
	if protocol == "" {
		protocol = "tcp"
	}
	return fmt.Sprintf("%s:%s->%s/%s", host, span(p.HostPort, p.HostPortEnd), span(p.ContainerPort, p.ContainerPortEnd), protocol)
}

func span(first, end uint16) string {
	switch {
	case first == 0:
		return "any"
	case end > first:
		return fmt.Sprintf("%d-%d", first, end)
	}
	return fmt.Sprint(first)
}
