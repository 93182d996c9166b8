package client

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// CmdNetwork runs a subcommand of "network".
func (c *NetworkCli) CmdNetwork(chain string, args ...string) error {
	return c.dispatch(chain, args, subcommands{"create": c.CmdNetworkCreate, "rm": c.CmdNetworkRm, "ls": c.CmdNetworkLs, "info": c.CmdNetworkInfo})
}

// CmdNetworkCreate creates a network and prints its ID.
func (c *NetworkCli) CmdNetworkCreate(chain string, args ...string) error {
	var options []string
	f, in := c.command(chain, "NAME"), httpapi.NetworkCreate{DriverOpts: map[string]string{}}
	f.StringVar(&in.NetworkType, "driver", "", "network driver")
	f.StringVar(&in.ID, "id", "", "network ID")
	f.list(&options, "opt", "driver options as key=value, separated by commas")
	f.alias("d", "driver")
	f.alias("o", "opt")
	internal, ipv6 := f.Bool("internal", false, "block external traffic"), f.Bool("ipv6", false, "enable IPv6")
	subnet, ipRange := f.String("subnet", "", "IPv4 subnet"), f.String("ip-range", "", "part of the subnet to allocate from")
	return f.run(args, func() error {
		in.Name = f.Arg(0)
		in.NetworkOpts = map[string]string{"com.docker.network.internal": strconv.FormatBool(*internal), "com.docker.network.enable_ipv6": strconv.FormatBool(*ipv6)}
		for _, option := range options {
			key, value, ok := strings.Cut(option, "=")
			if !ok {
				return cnm.E(chain, cnm.Invalid, fmt.Errorf("option %q: want key=value", option))
			}
			in.DriverOpts[key] = value
		}
		if *subnet != "" || *ipRange != "" {
			in.IPv4Conf = []httpapi.IPAMConfig{{PreferredPool: *subnet, SubPool: *ipRange}}
		}
		return c.create("/networks", in)
	})
}

func (c *NetworkCli) findNetwork(name string) (cliObject, error) {
	return c.find("network", name, "/networks?name=", "/networks?partial-id=")
}

// CmdNetworkRm removes a network.
func (c *NetworkCli) CmdNetworkRm(chain string, args ...string) error {
	f := c.command(chain, "NETWORK")
	return f.run(args, func() error {
		n, err := c.findNetwork(f.Arg(0))
		if err != nil {
			return err
		}
		return c.request(http.MethodDelete, "/networks/"+n.ID, nil, nil)
	})
}

// CmdNetworkLs lists networks.
func (c *NetworkCli) CmdNetworkLs(chain string, args ...string) error {
	f := c.command(chain)
	table, latest, last := f.table(), f.Bool("latest", false, "list only the newest network"), f.Int("n", -1, "list only this many of the newest networks")
	f.alias("l", "latest")
	return f.run(args, func() error {
		var networks []httpapi.Network
		if err := c.request(http.MethodGet, "/networks", nil, &networks); err != nil {
			return err
		}
		if *latest && *last < 0 {
			*last = 1
		}
		if *last >= 0 {
			slices.SortStableFunc(networks, func(a, b httpapi.Network) int { return b.Created.Compare(a.Created) })
			networks = networks[:min(*last, len(networks))]
		}
		var rows [][]string
		for _, n := range networks {
			rows = append(rows, []string{table.id(n.ID), n.Name, n.Type})
		}
		return table.print(c.out, "NETWORK ID\tNAME\tTYPE", rows)
	})
}

// CmdNetworkInfo prints a network and its services.
func (c *NetworkCli) CmdNetworkInfo(chain string, args ...string) error {
	f := c.command(chain, "NETWORK")
	return f.run(args, func() error {
		n, err := c.findNetwork(f.Arg(0))
		if err != nil {
			return err
		}
		text := fmt.Sprintf("Network Id: %s\nName: %s\nType: %s\n", n.ID, n.Name, n.Type)
		for _, service := range n.Endpoints {
			text += fmt.Sprintf("  Service Id: %s\n\tName: %s\n", service.ID, service.Name)
		}
		_, err = io.WriteString(c.out, text)
		return err
	})
}
