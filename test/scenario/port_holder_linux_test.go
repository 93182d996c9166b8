package scenario

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/test/scenario/model"
)

// says runs a command of the current release on the host, and returns an error unless it prints the text. Commands such as
// doctor fail when they have something to say.
func (h *host) says(text, command string) error {
	h.lab.note("%s$ dnet %s", h, command)
	cmd := exec.CommandContext(h.lab.ctx, filepath.Join(h.lab.programs, "dnet"), strings.Fields(command)...)
	cmd.Dir, cmd.Env = h.lab.dir, append(os.Environ(), "DNET_HOST="+h.socket())
	if out, err := cmd.CombinedOutput(); !strings.Contains(string(out), text) || strings.Contains(string(out), `\n`) {
		return errors.Join(fmt.Errorf("%s: dnet %s prints %q, want %q", h, command, out, text), err)
	}
	return nil
}

// awaitHolder waits until each host knows a ready backend of the rival, and then until the container answers at its port.
func (l *lab) awaitHolder(port int, container, rival string) error {
	return together(l.hosts, func(h *host) error {
		return errors.Join(l.await(h.String()+" knows "+rival, func(ctx context.Context) error {
			all, err := h.api.BalancedServices(ctx, "shop")
			if !slices.ContainsFunc(all, func(s httpapi.BalancedService) bool { return s.Name == rival && s.Ready > 0 }) {
				return errors.Join(err, errors.New("it has no ready backend"))
			}
			return nil
		}), l.awaitServed(fmt.Sprint(lanAddress(h.number, false), ":", port), container))
	})
}

// Services whose names sort first ask for a published port, by each way in. It stays with its service on all hosts, also on
// one of the previous release, until that service is removed.
func TestWrittenPortHolder(t *testing.T) {
	l, must := mixedLab(t, []model.Host{{Runtime: model.Docker}, {IPTables: true}, {}}, 3)
	docker, other, old := l.host(1), l.host(2), l.host(3)
	must(l.step(0, clearNet))
	_, err := docker.engine("docker network create " + docker.networkFlags("shop") + " shop")
	must(err)
	must(errors.Join(docker.dnet("service", "create", "--publish", "8080:80", "prod.shop"), old.startBackend("prod")))
	must(l.awaitHolder(8080, "prod1", "prod"))

	const warning = `warning: port 8080/tcp is held by service "prod.shop"`
	must(os.WriteFile(filepath.Join(l.dir, "cache.yaml"), []byte("services: {cache: {network: shop, ports: ['8080:80']}}"), 0o600))
	must(errors.Join(
		other.says(warning, "service create --publish 8080:80 dev.shop"), other.startBackend("dev"),
		other.says(warning, "apply -f cache.yaml"),
		other.dnet("service", "create", "beta.shop"), other.says(warning, "service update --publish 8080:80 beta.shop"),
		other.dnet("container", "create", "alpha1"), other.says(warning, "network connect shop alpha1 --service alpha --publish-service 8080:80"),
		docker.runLabeled(serviceRequest{service: "app", labels: "--label dnet.service.publish=8080:80,9090:80"}),
	))
	must(l.awaitHolder(8080, "prod1", "app"))
	must(other.says(`held by service "prod.shop"; service "app.shop" gets it`, "doctor"))
	must(other.says(`published on all hosts for service "prod"`, "why outside host:8080"))

	must(inOrder(func() error { return other.stop(true) }, other.start, l.awaitQuorum))
	must(l.awaitHolder(8080, "prod1", "app"))
	must(other.dnet("service", "rm", "prod.shop"))
	must(l.awaitHolder(8080, "dev1", "dev"))

	// Only its label gives the Docker container's service port 9090.
	must(old.upgrade())
	must(other.says(`port 9090/tcp is held by service "app.shop"`, "service update --publish 8080:80 --publish 9090:80 dev.shop"))
	_, err = other.api.WaitCluster(l.ctx, l.lifetime)
	must(err)
	_, err = docker.engine("docker rm --force app1")
	must(err)
	l.closeSockets(func(s model.Source) bool { return s.Container == "app1" })
	must(l.await("the port is kept", func(context.Context) error {
		return other.says(`is kept for service "app.shop"`, "why outside host:9090")
	}))
	must(docker.runLabeled(serviceRequest{service: "app", labels: "--label dnet.service.publish=9090:80"}))
	must(l.awaitHolder(9090, "app1", "app"))
}
