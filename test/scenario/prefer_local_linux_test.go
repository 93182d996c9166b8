package scenario

import (
	"errors"
	"fmt"
	"testing"

	"github.com/docker/libnetwork/test/scenario/model"
)

// The label prefer-local on a Docker container must make each host use its own backend: after the last host's upgrade, after
// a crash, and without quorum. Once the container gets its stop signal, its host must use the other backend, if that one is
// ready.
func TestWrittenPreferLocal(t *testing.T) {
	l, must := mixedLab(t, []model.Host{{Runtime: model.Docker}, {IPTables: true}}, 2)
	docker, other := l.host(1), l.host(2)
	must(l.step(0, secretNet))
	_, err := docker.engine("docker network create " + docker.networkFlags("shop") + " shop")
	must(err)
	must(docker.dnet("service", "create", "--prefer-local", "early.shop")) // while h2 runs the previous release
	must(other.upgrade())
	_, err = docker.api.WaitCluster(l.ctx, l.lifetime)
	must(err)

	must(errors.Join(other.dnet("container", "create", "far"), other.dnet("network", "connect", "shop", "far", "--service", "web")))
	sandbox, err := other.api.Sandbox(l.ctx, "far")
	must(err)
	must(l.serve(model.Source{Container: "far", Host: other.number}, "far", other.path(sandbox.Key)))
	must(docker.runLabeled(serviceRequest{service: "web", labels: "--label dnet.service.publish=8080:80 --label dnet.service.prefer-local=true"}))
	wantOnly := func(h *host, container string) {
		t.Helper()
		address := fmt.Sprint(lanAddress(h.number, false), ":8080")
		must(l.awaitServed(address, container))
		for range 30 {
			must(l.served(address, container))
		}
	}
	_, err = other.api.WaitCluster(l.ctx, l.lifetime)
	must(err)
	wantOnly(docker, "web1")
	wantOnly(other, "far")

	must(inOrder(func() error { return docker.stop(true) }, func() error { return other.stop(true) }, other.start))
	wantOnly(other, "far")
	must(inOrder(docker.start, l.awaitQuorum))
	wantOnly(docker, "web1")

	_, err = docker.engine("docker kill --signal TERM web1") // the first process of a container ignores it
	must(err)
	wantOnly(docker, "far")
	must(other.dnet("service", "disable", "far"))
	wantOnly(docker, "web1")
	wantOnly(other, "web1")
}
