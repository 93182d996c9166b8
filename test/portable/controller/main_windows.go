// Command controller uses a controller with all its defaults and the plugin of test/plugins/mesh. It runs one step, prints the
// records, and exits without stopping the controller, as a crash does.
//
//	controller create|add|delete
package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/docker/libnetwork"
)

func main() {
	if err := run(strings.Join(os.Args[1:], " ")); err != nil {
		fmt.Fprintln(os.Stderr, "controller:", err)
		os.Exit(1)
	}
}

func run(step string) error {
	c, err := libnetwork.New()
	if err != nil {
		return err
	}
	switch step {
	case "create":
		err = create(c)
	case "add":
		err = attach(c, "two")
	case "delete":
		err = deleteAll(c)
	default:
		err = errors.New("usage: controller create|add|delete")
	}
	var lines []string
	for _, n := range c.Networks() {
		for _, ep := range n.Endpoints() {
			info := ep.Info()
			lines = append(lines, fmt.Sprintln(n.Name(), info.Sandbox().ContainerID(), info.Iface().Address(), info.Gateway()))
		}
	}
	slices.Sort(lines)
	fmt.Print(strings.Join(lines, ""))
	return err
}

// create creates a network with the built-in IPAM driver and one with the plugin's, and attaches a container to both.
func create(c libnetwork.NetworkController) error {
	if _, err := c.NewNetwork("mesh", "builtin", ""); err != nil {
		return err
	}
	if _, err := c.NewNetwork("mesh", "remote", "", libnetwork.NetworkOptionIpam("meshipam", "", nil, nil, nil)); err != nil {
		return err
	}
	return attach(c, "one")
}

func attach(c libnetwork.NetworkController, container string) error {
	sb, err := c.NewSandbox(container)
	if err != nil {
		return err
	}
	for _, n := range c.Networks() {
		ep, err := n.CreateEndpoint(container)
		if err != nil {
			return err
		}
		if err := ep.Join(sb); err != nil {
			return err
		}
	}
	return nil
}

func deleteAll(c libnetwork.NetworkController) (err error) {
	for _, sb := range c.Sandboxes() {
		err = errors.Join(err, sb.Delete())
	}
	for _, n := range c.Networks() {
		err = errors.Join(err, n.Delete())
	}
	return err
}
