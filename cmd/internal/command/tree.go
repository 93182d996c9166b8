package command

import (
	"context"
	"fmt"
	"strings"
	"text/tabwriter"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/internal/topology"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/util/plaintext"
)

// node is a line of a tree, with its children. Tabs in its text separate columns, which are aligned among siblings.
type node struct {
	text  string
	below []node
}

func (a *app) showTree(ctx context.Context, c *client.Client, _ []string) error {
	t, err := topology.Read(ctx, c)
	if err != nil {
		return err
	}
	for _, n := range forest(t) {
		a.printf("%s\n", n.text)
		a.printf("%s", rendered(branches(n.below, "")))
	}
	return nil
}

// forest returns a tree for each host and each service. Outside a cluster the host node is omitted, and each network is
// the root of its own tree.
func forest(t topology.Topology) (out []node) {
	for i, h := range t.Hosts {
		networks := hostNodes(h)
		if len(t.Hosts) == 1 && h.Name == "" {
			out = append(out, networks...)
			continue
		}
		text := "host " + plaintext.Sanitize(h.Name)
		if h.Address.IsValid() {
			text += "  " + h.Address.String()
		}
		if i == 0 {
			text += "  (this host)"
		} else if h.Away {
			text += "  (its daemon is down)"
		}
		out = append(out, node{text, networks})
	}
	for _, s := range t.Services {
		out = append(out, serviceNode(s))
	}
	return out
}

func hostNodes(h topology.Host) (out []node) {
	for _, n := range h.Networks {
		text := "network " + plaintext.Sanitize(n.Name) + strings.TrimRight("  "+joined(n.Subnets), " ") + "  driver " + n.Driver
		if n.Internal {
			text += ", internal"
		}
		out = append(out, node{text, containerNodes(n.Containers)})
	}
	if len(h.Apart) > 0 {
		out = append(out, node{"no network", containerNodes(h.Apart)})
	}
	return out
}

func containerNodes(containers []topology.Container) (out []node) {
	for _, c := range containers {
		name := plaintext.Sanitize(c.Name)
		if c.ID == "" {
			name += " (endpoint without a container)"
		}
		out = append(out, node{text: name + "\t" + joined(c.Addresses) + "\t" + arrows(c.Ports)})
	}
	return out
}

func serviceNode(s topology.Service) node {
	out := node{text: strings.TrimRight("service "+plaintext.Sanitize(s.Name)+"."+plaintext.Sanitize(s.Network)+"  "+joined(s.Addresses), " ")}
	if len(s.Ports) > 0 {
		where := "all hosts"
		if len(s.PortHosts) > 0 {
			where = plaintext.Sanitize(strings.Join(s.PortHosts, ", "))
		}
		out.text += "  " + arrows(s.Ports) + " on " + where
	}
	if len(s.Floating) > 0 {
		out.text += "; floating " + floatingHolders(s.Floating)
	}
	for _, m := range s.Members {
		state := m.State
		if m.Reason != "" {
			state += ": " + plaintext.Sanitize(m.Reason)
		}
		if m.Host != "" {
			state = "on " + plaintext.Sanitize(m.Host) + "\t" + state
		}
		out.below = append(out.below, node{text: plaintext.Sanitize(m.Name) + "\t" + state})
	}
	return out
}

func joined[T fmt.Stringer](items []T) string {
	var out []string
	for _, item := range items {
		out = append(out, item.String())
	}
	return strings.Join(out, " ")
}

func arrows(ports []httpapi.PortMapping) string {
	var out []string
	for _, p := range ports {
		out = append(out, arrow(p))
	}
	return strings.Join(out, ", ")
}

// branches renders nodes with tree lines, and prefixes each line with indent.
func branches(nodes []node, indent string) string {
	var texts strings.Builder
	columns := tabwriter.NewWriter(&texts, 0, 1, 2, ' ', 0)
	for _, n := range nodes {
		_, _ = fmt.Fprintln(columns, n.text) // writing to a builder cannot fail
	}
	_ = columns.Flush()
	var out strings.Builder
	for i, text := range strings.Split(strings.TrimSuffix(texts.String(), "\n"), "\n")[:len(nodes)] {
		branch, under := "├── ", "│   "
		if i == len(nodes)-1 {
			branch, under = "└── ", "    "
		}
		out.WriteString(strings.TrimRight(indent+branch+text, " ") + "\n" + branches(nodes[i].below, indent+under))
	}
	return out.String()
}
