package client

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/docker/libnetwork/httpapi"
)

const serviceOperand = "SERVICE[.NETWORK]"

// CmdService runs a subcommand of "service". In these commands a service is a named endpoint.
func (c *NetworkCli) CmdService(chain string, args ...string) error {
	return c.dispatch(chain, args, subcommands{
		"publish": c.CmdServicePublish, "unpublish": c.CmdServiceUnpublish, "attach": c.CmdServiceAttach, "detach": c.CmdServiceDetach,
		"ls": c.CmdServiceLs, "info": c.CmdServiceInfo,
	})
}

func splitService(text string) (service, network string) {
	if dot := strings.LastIndex(text, "."); dot >= 0 {
		return text[:dot], text[dot+1:]
	}
	return text, ""
}

// findService looks up SERVICE[.NETWORK], in the default network if none is given.
func (c *NetworkCli) findService(text string) (cliObject, error) {
	name, network := splitService(text)
	if network == "" {
		var info httpapi.Info
		if err := c.request(http.MethodGet, "/info", nil, &info); err != nil {
			return cliObject{}, err
		}
		network = info.DefaultNetwork
	}
	n, err := c.findNetwork(network)
	if err != nil {
		return cliObject{}, err
	}
	endpoints := "/networks/" + n.ID + "/endpoints"
	return c.find("service", name, endpoints+"?name=", endpoints+"?partial-id=")
}

// onService parses args, looks up the service named by the last argument, and passes it to the do function.
func (c *NetworkCli) onService(f cliCommand, args []string, do func(service cliObject) error) error {
	return f.run(args, func() error {
		service, err := c.findService(f.Arg(f.NArg() - 1))
		if err != nil {
			return err
		}
		return do(service)
	})
}

// onBackend parses args, which name a container and a service, and looks up both. It then calls the callback with the
// URL path "/services/ID/backend" and the ID of the container's sandbox.
func (c *NetworkCli) onBackend(f cliCommand, args []string, do func(path, sandboxID string) error) error {
	return c.onService(f, args, func(service cliObject) error {
		sandbox, err := c.find("container", f.Arg(0), "/sandboxes?container-id=", "/sandboxes?partial-container-id=")
		if err != nil {
			return err
		}
		return do("/services/"+service.ID+"/backend", sandbox.ID)
	})
}

// CmdServicePublish creates a service and prints its ID.
func (c *NetworkCli) CmdServicePublish(chain string, args ...string) error {
	var in httpapi.ServiceCreate
	f := c.command(chain, serviceOperand)
	f.list(&in.MyAliases, "alias", "another name of the service; repeatable")
	return f.run(args, func() error {
		in.Name, in.Network = splitService(f.Arg(0))
		return c.create("/services", in)
	})
}

// CmdServiceUnpublish removes a service.
func (c *NetworkCli) CmdServiceUnpublish(chain string, args ...string) error {
	f := c.command(chain, serviceOperand)
	force := f.Bool("force", false, "detach its container first")
	f.alias("f", "force")
	return c.onService(f, args, func(service cliObject) error {
		return c.request(http.MethodDelete, "/services/"+service.ID, httpapi.ServiceDelete{Name: service.Name, Force: *force}, nil)
	})
}

// CmdServiceAttach connects a container to a service.
func (c *NetworkCli) CmdServiceAttach(chain string, args ...string) error {
	var aliases []string
	f := c.command(chain, "CONTAINER", serviceOperand)
	f.list(&aliases, "alias", "NAME:ALIAS, which only this container resolves; repeatable")
	return c.onBackend(f, args, func(path, sandboxID string) error {
		return c.request(http.MethodPost, path, httpapi.EndpointJoin{SandboxID: sandboxID, Aliases: aliases}, nil)
	})
}

// CmdServiceDetach disconnects a container from a service.
func (c *NetworkCli) CmdServiceDetach(chain string, args ...string) error {
	return c.onBackend(c.command(chain, "CONTAINER", serviceOperand), args, func(path, sandboxID string) error {
		return c.request(http.MethodDelete, path+"/"+sandboxID, nil, nil)
	})
}

// CmdServiceInfo prints a service.
func (c *NetworkCli) CmdServiceInfo(chain string, args ...string) error {
	return c.onService(c.command(chain, serviceOperand), args, func(service cliObject) error {
		_, err := fmt.Fprintf(c.out, "Service Id: %s\n\tName: %s\n\tNetwork: %s\n", service.ID, service.Name, service.Network)
		return err
	})
}

// CmdServiceLs lists services.
func (c *NetworkCli) CmdServiceLs(chain string, args ...string) error {
	f := c.command(chain)
	table, network := f.table(), f.String("network", "", "list only the services of this network")
	f.alias("net", "network")
	return f.run(args, func() error {
		path := "/services"
		if *network != "" {
			path += "?network=" + url.QueryEscape(*network)
		}
		var services []httpapi.Endpoint
		if err := c.request(http.MethodGet, path, nil, &services); err != nil {
			return err
		}
		var rows [][]string
		for _, s := range services {
			rows = append(rows, []string{table.id(s.ID), s.Name, s.Network, table.id(s.Container), table.id(s.SandboxID)})
		}
		return table.print(c.out, "SERVICE ID\tNAME\tNETWORK\tCONTAINER\tSANDBOX", rows)
	})
}
