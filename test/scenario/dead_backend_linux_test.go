package scenario

import (
	"context"
	"fmt"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/scenario/model"
)

// A backend whose process has exited must lose its connections and its name, although its runtime hangs or was killed. The
// test's servers outlive the containers, so a dead backend would still answer.
func TestWrittenRuntimeHangsOrIsKilled(t *testing.T) {
	l, must := runtimeLab(t)
	defer func() { must(l.close()) }()
	must(l.open(runtimeHosts()))
	docker, podman := l.host(1), l.host(2)

	steps := []model.Step{secretNet, web, backend("survivor", podman.number)}
	for _, name := range []string{"hung", "shimless", "killed", "unseen", "orphan"} {
		h := docker
		if name == "orphan" {
			h = podman
		}
		start := backend(name, h.number)
		start.Runtime = h.Runtime
		steps = append(steps, start)
	}
	for i, step := range steps {
		must(l.step(i, step))
	}

	shell := func(h *host, script string) string {
		t.Helper()
		out, err := h.engine(script)
		must(err)
		return out
	}
	pids := make(map[string]string)
	for _, step := range steps[3:] {
		c := step.(model.Start).Container
		pids[c.Name] = shell(l.host(c.Host), "$engine container inspect --format '{{.State.Pid}}' "+c.Name)
		must(l.awaitAnswers(c.Name, true))
	}
	killWithParent := func(name string) string { return fmt.Sprintf("kill -KILL $(ps -o ppid= -p %s) %[1]s", pids[name]) }

	shell(docker, "kill -STOP $(cat /run/dockerd.pid); kill -KILL "+pids["hung"])
	must(l.awaitAnswers("hung", false))
	must(docker.server.Dockerd.Process.Signal(syscall.SIGCONT)) // this is nsenter, which stops with dockerd, and resumes it

	const containerd = "$(ps -o pid= --ppid $(cat /run/dockerd.pid) | head -n 1)"
	shell(docker, "kill -STOP "+containerd+"; "+killWithParent("shimless"))
	must(l.awaitAnswers("shimless", false))
	shell(docker, "kill -CONT "+containerd)

	shell(podman, killWithParent("orphan"))
	must(l.awaitAnswers("orphan", false))

	must(docker.server.StopDocker(syscall.SIGKILL))
	shell(docker, "kill -KILL "+pids["killed"])
	must(l.awaitAnswers("killed", false))

	must(l.awaitAnswers("unseen", true))
	must(docker.stop(true))
	shell(docker, "kill -KILL "+pids["unseen"])
	must(inOrder(docker.start, l.awaitQuorum))
	must(l.awaitAnswers("unseen", false))
}

// awaitAnswers waits until the container "survivor" can resolve another backend of the service "web", and reaches it through
// the VIP. If want is false, it waits until neither is so. All connections to the VIP must succeed.
func (l *lab) awaitAnswers(backend string, want bool) error {
	const connections = 80 // they miss one of six backends once in two million runs
	client := l.servers[model.Source{Container: "survivor", Host: 2}].namespace
	toResolver := route{namespace: client, to: netip.MustParseAddrPort("127.0.0.11:53")}

	return l.await(fmt.Sprintf("%s has its name and connections: %t", backend, want), func(context.Context) error {
		addresses, err := l.query(toResolver, backend+".", time.Second)
		if err != nil || (len(addresses) > 0) != want {
			return fmt.Errorf("it resolves to %v: %w", addresses, err)
		}
		vips, err := l.query(toResolver, "web.", time.Second)
		if err != nil || len(vips) != 1 {
			return fmt.Errorf("its service resolves to %v: %w", vips, err)
		}

		hasAnswered := false
		for range connections {
			receivers := make(chan string, 1)
			toVIP := route{namespace: client, to: netip.AddrPortFrom(vips[0], 80)}
			if err := l.send(toVIP, l.ticket(func(receiver string) { receivers <- receiver }), ticketSize, time.Second); err != nil {
				return err
			}
			hasAnswered = <-receivers == backend || hasAnswered
		}
		if hasAnswered != want {
			return fmt.Errorf("it has answered: %t", hasAnswered)
		}
		return nil
	})
}
