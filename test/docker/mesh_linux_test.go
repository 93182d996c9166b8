package docker

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// This file has the tests of published ports, and of what a Docker Engine does with IPVS and IPsec.

// notOnMembers keeps tasks away from hosts without an engine.
const notOnMembers = "--constraint=node.platform.arch!=none"

// service creates one whose tasks answer by HTTP with their host names, and at /cgi-bin/client with the client's address.
func (s *site) service(name string, options ...string) {
	s.t.Helper()
	const script = `echo $HOSTNAME >/index.html; busybox mkdir /cgi-bin
		printf '#!/bin/sh\necho; echo $REMOTE_ADDR' >/cgi-bin/client; busybox chmod +x /cgi-bin/client; exec httpd -f -p 0.0.0.0:80 -h /`
	arguments := append([]string{"service", "create", "--quiet", "--detach", "--no-resolve-image", "--stop-grace-period", "0s", "--name", name}, options...)
	s.dockerDo(append(arguments, image, "sh", "-c", script)...)
}

// task returns the container of a service's task on this host, when it runs. Plain containers would not do in an emulator:
// the engine gives up on them if their network takes 20 s.
func (s *site) task(service string) (id string) {
	s.t.Helper()
	s.await("a task of "+service, func() (err error) {
		if id, err = s.tryDocker("ps", "--quiet", "--filter", "label=com.docker.swarm.service.name="+service); err == nil && id == "" {
			err = errors.New("none runs")
		}
		return err
	})
	return id
}

// awaitServers waits until so many servers answer, and no request fails. Load balancers take them in turns.
func (s *site) awaitServers(what string, count int, ask func() (string, error)) {
	s.t.Helper()
	s.await(fmt.Sprintf("answers of %d servers at %s", count, what), func() error {
		answers := make(map[string]bool)
		for range count + 2 {
			answer, err := ask()
			if err != nil {
				return err
			}
			answers[answer] = true
		}
		if len(answers) != count {
			return fmt.Errorf("answers %v", answers)
		}
		return nil
	})
}

// awaitPort is awaitServers for a port of the other host.
func (s *site) awaitPort(address string, count int) {
	s.t.Helper()
	s.awaitServers(address, count, func() (string, error) { return get(s.Host, address) })
}

// letForward lets Docker's load balancers forward packets, by a pattern for the names of their namespaces. They inherit that
// setting from the machine's first namespace, where an engine usually runs.
func (s *site) letForward(pattern string) {
	s.t.Helper()
	balancers, err := filepath.Glob(s.folder + "/exec/netns/" + pattern)
	ok(s.t, err)
	for _, namespace := range balancers {
		ok(s.t, kerneltest.Do(namespace, func() error { return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0) }))
	}
}

// awaitService is awaitServers for a container that asks a service.
func (s *site) awaitService(container, name string, count int) {
	s.t.Helper()
	s.letForward("lb_*")
	s.awaitServers(name, count, func() (string, error) {
		return s.tryDocker("exec", container, "busybox", "timeout", "5", "wget", "-qO-", "http://"+name+"/")
	})
}

// TestWorkerAsMember: Docker's load balancers send connections to a container of dnet, in an encrypted network and in one with
// direct server return. Both hosts serve the routing mesh.
func TestWorkerAsMember(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureIPVS, kerneltest.FeatureESP)
	manager, m := newSwarm(t)
	ports := map[string]string{"encrypted": "8080", "dsr": "8081"}
	for _, option := range []string{"encrypted", "dsr"} {
		wires := []*kerneltest.Tap{kerneltest.NewTap(t, manager.Host, kerneltest.LanLink), kerneltest.NewTap(t, m.Host, "eth0")}
		service, ours := "web-"+option, "ours-"+option
		manager.dockerDo("network", "create", "-d", "overlay", "--attachable", "--opt", option, option)
		manager.service(service, "--network", option, "--publish", ports[option]+":80", notOnMembers)
		theirs := manager.task(service)
		if option == "dsr" { // there a task of Docker's that asks its own service reaches only itself
			manager.service("client", "--network", option, notOnMembers)
			theirs = manager.task("client")
		}
		m.serve(ours, "--network", option, "--service", service)
		manager.awaitService(theirs, service, 2)
		m.awaitServers(service, 2, func() (string, error) { return m.inside(ours, "timeout", "5", "wget", "-qO-", "http://"+service+"/") })
		for i, wire := range wires {
			if clear := wire.Saw("GET / HTTP"); clear != (option != "encrypted") {
				t.Errorf("network %s: host %d got requests in clear: %t", option, i, clear)
			}
		}
	}
	manager.letForward("ingress_sbox")
	for _, port := range ports { // only tasks are on the ingress network
		manager.awaitPort(kerneltest.NeighborIPv4+":"+port, 1)
		m.awaitPort(kerneltest.HostIPv4+":"+port, 1)
	}
	for i, verb := range []string{"drain", "undrain"} {
		if out, err := m.try("service", verb, "ours-encrypted"); err != nil {
			t.Error(err, out)
		}
		manager.awaitService(manager.task("web-encrypted"), "web-encrypted", 1+i)
	}
	manager.dockerDo("service", "rm", "web-encrypted", "web-dsr", "client")
	m.encryptedSubnets(manager)
}

// encryptedSubnets reaches a Docker task from both subnets of an encrypted network, whichever of them the task is in.
func (m *member) encryptedSubnets(manager *site) {
	wires := []*kerneltest.Tap{kerneltest.NewTap(m.t, manager.Host, kerneltest.LanLink), kerneltest.NewTap(m.t, m.Host, "eth0")}
	id := manager.dockerDo("network", "create", "-d", "overlay", "--attachable", "--opt", "encrypted", "--subnet", "10.92.0.0/24", "--subnet", "10.93.0.0/24", "split")
	manager.service("split", "--network", "split", notOnMembers)
	manager.task("split")
	manager.letForward(overlayNamespace(id))
	for name, address := range map[string]string{"left": "10.92.0.100", "right": "10.93.0.100"} {
		m.serve(name, "--network", "split", "--ip", address)
		m.awaitServers("split", 1, func() (string, error) { return m.inside(name, "timeout", "5", "wget", "-qO-", "http://split/") })
	}
	for i, wire := range wires {
		if wire.Saw("GET / HTTP") || wire.Saw("200 OK") {
			m.t.Errorf("host %d received HTTP in the clear", i)
		}
	}
	manager.dockerDo("service", "rm", "split")
}

// TestSwarmMesh: the published port of either engine leads to the tasks of both.
func TestSwarmMesh(t *testing.T) {
	builtEngine(t)
	kerneltest.NeedFeature(t, kerneltest.FeatureIPVS, kerneltest.FeatureESP)
	ours := newBuiltHost(t)
	theirs := ours.beside("dockerd")
	beginSwarm(theirs, ours, kerneltest.NeighborIPv4)
	theirs.dockerDo("network", "create", "-d", "overlay", "--attachable", "--opt", "encrypted", "--opt", "dsr", "secret")
	theirs.service("web", "--mode", "global", "--network", "secret", "--publish", "8080:80", "--publish", "53:5353/udp")
	ours.task("web")
	theirs.task("web")
	theirs.letForward("ingress_sbox")
	ours.awaitPort(kerneltest.NeighborIPv4+":8080", 2)
	theirs.awaitPort(kerneltest.HostIPv4+":8080", 2)
	seen, err := get(ours.Host, kerneltest.NeighborIPv4+":8080/cgi-bin/client")
	ok(t, err)
	t.Logf("behind Docker's mesh, tasks see the client %s as %s", kerneltest.HostIPv4, seen)
	theirs.service("client", "--mode", "global", "--network", "secret")
	for _, s := range []*site{ours, theirs} {
		s.awaitService(s.task("client"), "web", 2)
	}
}

// TestSwarmManager has the engine with this library inside as the manager, and the installed one as a worker.
func TestSwarmManager(t *testing.T) {
	manager := newBuiltHost(t)
	worker := manager.beside("dockerd")
	beginSwarm(manager, worker, kerneltest.HostIPv4)
	swarmContainers(worker, manager)
	const port = kerneltest.HostIPv4 + ":8080"
	manager.service("web", "--mode", "global", "--network", "app", "--publish", "8080:80")
	worker.awaitPort(port, 2)
	manager.awaitPort("127.0.0.1:8080", 2)

	swarmDrivers(manager)

	requests, updated := 0, make(chan error, 1)
	go func() {
		_, err := manager.tryDocker("service", "update", "--quiet", "--force", "--update-delay", "2s", "--update-monitor", "1s", "web")
		updated <- err
	}()
	for ; len(updated) == 0; requests++ {
		if _, err := get(worker.Host, port); err != nil {
			t.Errorf("request %d of a rolling update: %v", requests, err)
		}
		time.Sleep(10 * time.Millisecond) // the load stays small
	}
	ok(t, <-updated)
	t.Logf("%d requests during a rolling update", requests)

	manager.end(&manager.engine, syscall.SIGKILL)
	manager.startEngine()
	worker.awaitPort(port, 2)
	manager.dockerDo("service", "rm", "web")
	worker.dockerDo("swarm", "leave")
	manager.dockerDo("swarm", "leave", "--force")
	manager.await("the swarm's networks to go", func() error {
		if state := manager.kernelState(); strings.Contains(state, "vx-") || strings.Contains(state, "ingress") {
			return errors.New(state)
		}
		return nil
	})
}

// swarmDrivers starts several tasks at once in a network of each kind, and each task asks the library to make it.
func swarmDrivers(manager *site) {
	manager.dockerDo("network", "create", "-d", "overlay", "tunnel")
	manager.dockerDo("network", "create", "-d", "bridge", "--scope", "swarm", "own")
	manager.dockerDo("network", "create", "--config-only", "-o", "parent="+kerneltest.LanLink, "--subnet", "10.95.0.0/24", "settings")
	manager.dockerDo("network", "create", "-d", "macvlan", "--scope", "swarm", "--config-from", "settings", "lan")
	for _, network := range []string{"tunnel", "own", "lan"} {
		manager.service(network, "--replicas", "3", "--network", network, "--constraint", "node.role==manager")
		manager.await("three tasks, and no other, in network "+network, func() error {
			out, err := manager.tryDocker("service", "ps", "--no-trunc", "--format", "{{.CurrentState}} {{.Error}}", network)
			if strings.Count(out, "Running") != 3 || strings.Count(out, "\n") != 2 {
				return errors.Join(err, errors.New(out))
			}
			return nil
		})
		manager.ping(strings.Fields(manager.task(network))[0], network)
		manager.dockerDo("service", "rm", network)
	}
}
