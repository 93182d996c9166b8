package docker

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// TestSwarm has the installed engine as the manager of a swarm, and one with this library inside as a worker: containers of
// both are in one network.
func TestSwarm(t *testing.T) {
	worker := newBuiltHost(t)
	manager := worker.beside("dockerd")
	beginSwarm(manager, worker, kerneltest.NeighborIPv4)
	// The other engine learns of new entries by the next bulk sync, up to 30 s later, if it has dropped the first ones.
	if took := swarmContainers(manager, worker); took > 15*time.Second {
		t.Errorf("the containers reached each other after %s", took)
	}
	swarmServices(manager, worker)

	// The next engine takes part anew.
	worker.dockerDo("rm", "--force", "client")
	worker.end(&worker.engine, syscall.SIGTERM)
	worker.startEngine()
	worker.await("the swarm's network", func() error {
		_, err := worker.tryDocker("run", "--rm", "--network", "app", image, "ping", "-c", "1", "-W", "1", "theirs")
		return err
	})
	worker.dockerDo("swarm", "leave")
}

// beginSwarm has two engines in a swarm, with a network.
func beginSwarm(manager, worker *site, address string) {
	for _, one := range []*site{worker, manager} {
		one.startEngine()
		one.importImage()
	}
	manager.dockerDo("swarm", "init", "--advertise-addr", address)
	manager.dockerDo("network", "create", "-d", "overlay", "--attachable", "--subnet", "10.91.0.0/24", "app")
	worker.dockerDo("swarm", "join", "--token", manager.dockerDo("swarm", "join-token", "--quiet", "worker"), address+":2377")
	manager.await("the worker", func() error {
		if out, err := manager.tryDocker("node", "ls", "--format", "{{.Status}}"); err != nil || strings.Count(out, "Ready") != 2 {
			return errors.Join(err, errors.New(out))
		}
		return nil
	})
}

// swarmContainers are containers that are no tasks, one on each host. It returns after which time they have reached each other.
func swarmContainers(manager, worker *site) time.Duration {
	manager.run("theirs", "--network", "app", "--network-alias", "near")
	worker.run("ours", "--network", "app", "--network-alias", "far")
	begin := time.Now()
	for _, test := range []struct {
		from     *site
		in, to   string
		alias    string
		otherEnd *site
	}{{worker, "ours", "theirs", "near", manager}, {manager, "theirs", "ours", "far", worker}} {
		for _, name := range []string{test.otherEnd.addressOf(test.to, "app"), test.to, test.alias} {
			test.from.await(test.in+" to ping "+name, func() error {
				_, err := test.from.tryDocker("exec", test.in, "ping", "-c", "1", "-W", "1", name)
				return err
			})
			test.from.wantText("what "+name+" says", test.from.inside(test.in, "wget", "-qO-", "http://"+name+"/"), test.to)
		}
	}
	took := time.Since(begin)
	worker.dockerDo("rm", "--force", "ours")
	manager.await("the name of a container that has gone to go", func() error {
		if out, err := manager.tryDocker("exec", "theirs", "busybox", "nslookup", "ours"); err == nil {
			return errors.New(out)
		}
		return nil
	})
	return took
}

// swarmServices has a service with an address and one without, each with a task on both hosts. The kernel need not have IPVS
// for containers of ours.
func swarmServices(manager, worker *site) {
	worker.run("client", "--network", "app")
	for name, mode := range map[string]string{"balanced": "vip", "listed": "dnsrr"} {
		port := map[string]string{"balanced": "8081", "listed": "8082"}[name]
		manager.dockerDo("service", "create", "--quiet", "--detach", "--name", name, "--mode", "global", "--network", "app", "--endpoint-mode", mode,
			"--publish", "mode=host,target=80,published="+port, image, "sh", "-c", "echo $HOSTNAME >/index.html; exec httpd -f -p 80 -h /")
	}
	for _, name := range []string{"balanced", "listed"} {
		manager.await("tasks of "+name, func() error {
			out, err := manager.tryDocker("service", "ps", "--format", "{{.CurrentState}} {{.Error}}", name)
			if err != nil || strings.Count(out, "Running") != 2 {
				return errors.Join(err, errors.New(out))
			}
			return nil
		})
		// By the names of the tasks each host finds both.
		for _, client := range []struct {
			on *site
			in string
		}{{worker, "client"}, {manager, "theirs"}} {
			var both []string
			client.on.await("addresses of the tasks of "+name, func() error {
				out, err := client.on.tryDocker("exec", client.in, "busybox", "nslookup", "tasks."+name)
				if both = addresses.FindAllString(out, -1); len(both) != 2 {
					return errors.Join(err, errors.New(out))
				}
				return nil
			})
			first, second := client.on.web(client.in, both[0]), client.on.web(client.in, both[1])
			if first == "" || second == "" || first == second {
				client.on.t.Errorf("tasks of %s at %s answer %q and %q", name, both, first, second)
			}
		}
	}
	for _, port := range []string{"8081", "8082"} {
		if answer, err := get(worker.Neighbor, kerneltest.HostIPv4+":"+port); answer == "" {
			worker.t.Errorf("port %s of the worker: %v", port, err)
		}
	}
	answers := make(map[string]bool)
	worker.await("answers of both tasks by the service's address", func() error {
		if answer := worker.web("client", "balanced"); answer != "" {
			answers[answer] = true
		}
		if len(answers) != 2 {
			return fmt.Errorf("answers %v", answers)
		}
		return nil
	})
	manager.dockerDo("service", "rm", "balanced", "listed")
	worker.await("the services to go", func() error {
		for _, name := range []string{"balanced", "listed"} {
			if out, err := worker.tryDocker("exec", "client", "busybox", "nslookup", name); err == nil {
				return errors.New(out)
			}
		}
		return nil
	})
}

var addresses = regexp.MustCompile(`10\.91\.0\.\d+`)

// web returns what a container gets by HTTP; nothing if that takes more than two seconds.
func (s *site) web(container, server string) string {
	out, _ := s.tryDocker("exec", container, "busybox", "timeout", "2", "wget", "-qO-", "http://"+server+"/")
	return out
}
