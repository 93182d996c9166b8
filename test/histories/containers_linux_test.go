package histories

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture/testhost"
)

// project is the name of a network on which each host has one container. A history may remove this network and create it
// again. The model's policies and services are on a different network.
const project = "shop"

func (h *host) container() string { return fmt.Sprint("c", h.number) }

// shell runs a dnet command inside the host's machine. Commands that start or enter a container must run there.
func (h *host) shell(arguments string) (string, error) {
	out, err := h.machine.Command(fmt.Sprintf("timeout %.0f %s/dnet %s", 2*kerneltest.Limit.Seconds(), h.lab.programs, arguments)).CombinedOutput()
	return string(out), err
}

// startContainer starts the host's container if it is not running. That may fail, because the host may lack the network or
// quorum.
func (h *host) startContainer() {
	if h.hasContainer || h.machine == nil {
		return
	}
	h.stopContainer() // one that has lost its network may be left
	out, err := h.shell(fmt.Sprintf("run --detach --network %s --name %s -- sleep 1d", project, h.container()))
	h.lab.note("  %s starts its container: %v: %.200s", h, err, brief(out))
	h.hasContainer = err == nil
}

func (h *host) stopContainer() {
	if h.machine != nil {
		_, _ = h.shell("stop " + h.container()) // it may not exist
	}
	h.hasContainer = false
}

func (h *host) createProject() error {
	_, err := h.dnet("network", "create", "--driver", "overlay", "--encrypt=false", "--internal", project)
	return err
}

// recreate removes and recreates the project's network and containers, as "dnet compose down" and "up" would. It acts only
// on the hosts that the given host can reach.
func (l *lab) recreate(by *host) {
	if !by.awaitQuorum() {
		l.note("  no quorum")
		return
	}
	reached := slices.DeleteFunc(slices.Clone(l.hosts), func(h *host) bool { return h != by && (!h.online() || by.cut) })
	for _, h := range reached {
		h.stopContainer()
	}
	_, _ = by.dnet("cluster", "wait", "--timeout", "5s")
	_, _ = by.dnet("network", "rm", project) // it fails while a host that is away has a container
	_ = by.createProject()
	_, _ = by.dnet("cluster", "wait", "--timeout", "5s")
	for _, h := range reached {
		h.startContainer()
	}
}

var restartAdvice = regexp.MustCompile(`Restart container "c(\d)"`)

// followContainerAdvice stops the containers that doctor says to restart or to remove.
func (l *lab) followContainerAdvice(all []status) {
	for _, s := range all {
		for _, f := range s.findings {
			if named := restartAdvice.FindStringSubmatch(f.Fix); named != nil {
				l.host(int(named[1][0] - '0')).stopContainer()
			} else if strings.Contains(f.Message, "remove the containers of one of the two networks") {
				s.host.stopContainer()
				_, _ = s.host.dnet("cluster", "wait", "--timeout", "10s") // for the other network to take its place
			}
		}
	}
}

// containerAddress returns the address of the host's container in the project's network.
func (h *host) containerAddress() (netip.Addr, error) {
	endpoints, err := ask(h, func(ctx context.Context) ([]httpapi.Endpoint, error) {
		return h.api.NetworkEndpoints(ctx, project, client.EndpointFilter{})
	})
	for _, ep := range endpoints {
		if ep.Host == "" && ep.SandboxID != "" && len(ep.Addresses) > 0 {
			return ep.Addresses[0].Addr(), nil
		}
	}
	return netip.Addr{}, errors.Join(fmt.Errorf("%s has no container on %s", h, project), err)
}

// reachByName returns an error unless all containers have different addresses, and each one can be reached by name from the
// next host.
func (l *lab) reachByName() error {
	var addresses []netip.Addr
	for i, h := range l.hosts {
		address, err := h.containerAddress()
		if err != nil {
			return err
		}
		if slices.Contains(addresses, address) {
			return fmt.Errorf("two containers have the address %s", address)
		}
		addresses = append(addresses, address)
		from := l.hosts[(i+1)%len(l.hosts)]
		out, err := from.shell(fmt.Sprintf("exec %s -- ping -n -c 1 -W 1 %s", from.container(), h.container()))
		if err != nil || !strings.Contains(out, "from "+address.String()+":") {
			return fmt.Errorf("the name %s does not lead from %s to %s: %s", h.container(), from, address, brief(out))
		}
	}
	return nil
}

// judgeContainers starts the containers that the history has stopped, and checks them all. It restarts a running container
// only if doctor advises that.
func (l *lab) judgeContainers() {
	if _, err := l.host(1).dnet("network", "inspect", "--format", "{{.ID}}", project); err != nil {
		_ = l.host(1).createProject() // it fails if another host has just claimed the network again
	}
	var all []status
	var err error
	for range 3 {
		if err = testhost.Await(settleTime, "each container's name to lead to it", func() error {
			for _, h := range l.hosts {
				h.startContainer()
			}
			return l.reachByName()
		}); err == nil {
			return
		}
		all = l.examine()
		l.note("%v%s", err, describe(all))
		l.followContainerAdvice(all)
	}
	l.t.Fatalf("unreachable: %v%s", err, describe(all))
}
