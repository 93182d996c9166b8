package command

import (
	"context"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/shellcmd"
)

func (a *app) portCommand() *cobra.Command {
	return &cobra.Command{
		Use: "port CONTAINER [PORT[/PROTOCOL]]", Short: "List a container's published ports",
		Example: "  dnet port www\n  dnet port www 80",
		Args: func(_ *cobra.Command, args []string) error {
			return count(args, 2, []string{"CONTAINER", "PORT"}[:max(1, min(2, len(args)))])
		},
		ValidArgsFunction: inOrder(a.names(containerNames)),
		RunE: a.asking(func(ctx context.Context, c *client.Client, args []string) error {
			if err := checkName("container", args[0]); err != nil {
				return err
			}
			wanted := ""
			if len(args) > 1 {
				port, err := httpapi.ParsePortMapping(args[1])
				if err != nil || port.HostPort != 0 || port.ContainerPortEnd != 0 {
					return invalid("port", args[1], "want a port of the container, such as 80 or 53/udp")
				}
				wanted = portKey(port)
			}
			sandbox, err := c.Sandbox(ctx, args[0])
			if err != nil {
				return err
			}
			shown := false
			for _, e := range sandbox.Endpoints {
				for _, p := range singlePorts(e.Ports) {
					switch {
					case wanted == "":
						a.printf("%s -> %s\n", portKey(p), hostPort(p))
					case wanted == portKey(p):
						a.printf("%s\n", hostPort(p))
					default:
						continue
					}
					shown = true
				}
			}
			if wanted != "" && !shown {
				err := fmt.Errorf("port %s of container %q is not published", wanted, args[0])
				return advise(cnm.E("", cnm.NotFound, err), "to list its ports, run: "+shellcmd.Line("dnet port", args[0]))
			}
			return nil
		}),
	}
}

func portKey(p httpapi.PortMapping) string {
	return strconv.Itoa(int(p.ContainerPort)) + "/" + p.Protocol
}

func hostPort(p httpapi.PortMapping) string {
	host := p.HostIP
	if !host.IsValid() {
		host = netip.IPv4Unspecified()
	}
	return netip.AddrPortFrom(host, p.HostPort).String()
}

// singlePorts expands port ranges into one mapping for each port.
func singlePorts(ports []httpapi.PortMapping) (out []httpapi.PortMapping) {
	for _, p := range ports {
		p.Protocol = strings.ToLower(p.Protocol)
		if p.Protocol == "" {
			p.Protocol = "tcp"
		}
		last := max(p.ContainerPort, p.ContainerPortEnd)
		for one := p; ; one.ContainerPort, one.HostPort = one.ContainerPort+1, one.HostPort+1 {
			one.ContainerPortEnd, one.HostPortEnd = 0, 0
			out = append(out, one)
			if one.ContainerPort == last {
				break
			}
		}
	}
	return out
}
