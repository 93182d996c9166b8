package scenario

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/scenario/model"
)

// serviceRequest is one way to ask for a service with a floating address or a range of ports.
type serviceRequest struct {
	// command is typed on h3. If it is empty, a Docker container on h1 has labels instead.
	command, labels string
	// file is the content of the file that the command applies.
	file string
	// service has a backend at port 80, which clients then reach at address.
	service, address string
}

func serviceRequests() []serviceRequest {
	return []serviceRequest{
		{service: "four", address: "192.0.2.100:443", command: "service create --floating --publish 192.0.2.100:443:80 --publish-on h3 four.shop"},
		{service: "six", address: "[2001:db8::100]:443", command: "service create --floating --publish [2001:db8::100]:443:80 six.shop"},
		{service: "range", address: "192.0.2.3:10080", command: "service create --publish 10016-10080:16-80 range.shop"},
		{service: "web", address: "192.0.2.101:443", command: "service update --floating --publish 192.0.2.101:443:80 web.shop"},
		{service: "member", address: "192.0.2.3:11080", command: "network connect shop spare --service member --publish-service 11001-11100:1-100"},
		{service: "filed", address: "192.0.2.102:443", command: "apply -f filed.yaml", file: "services: {filed: {network: shop, floating: true, ports: ['192.0.2.102:443:80']}}"},
		{service: "ranged", address: "192.0.2.3:12080", command: "apply -f ranged.yaml", file: "services: {ranged: {network: shop, ports: ['12001-12100:1-100']}}"},
		{service: "labeled", address: "192.0.2.103:443", labels: "--label dnet.service.publish=192.0.2.103:443:80 --label dnet.service.floating=true"},
		{service: "long", address: "192.0.2.3:13080", labels: "--label dnet.service.publish=13001-13100:1-100"},
	}
}

// A host of the previous release must accept floating addresses and services with more than 64 ports, from commands, from
// files, and from another host's labels. All of them must survive its upgrade.
func TestOptionsBesidePreviousRelease(t *testing.T) {
	l, must := mixedLab(t, []model.Host{{Runtime: model.Docker}, {IPTables: true}, {}}, 3)
	docker, old, network := l.host(1), l.host(3), secretNet
	network.IPv6 = true
	for i, step := range []model.Step{network, web, backend("a", 2), model.Start{Container: model.Container{Name: "spare", Host: 3}}} {
		must(l.step(i, step))
	}
	_, err := docker.engine("docker network create " + docker.networkFlags("shop") + " shop")
	must(err)
	served := make(map[string]string) // containers by address
	for _, o := range serviceRequests() {
		served[o.address] = o.service + "1"
		if o.command == "" {
			must(docker.runLabeled(o))
			continue
		}
		must(os.WriteFile(filepath.Join(l.dir, o.service+".yaml"), []byte(o.file), 0o600))
		must(old.dnet(strings.Fields(o.command)...))
		switch o.service {
		case "web":
			served[o.address] = "a"
		case "member":
			served[o.address] = "spare"
		default:
			must(old.startBackend(o.service))
		}
	}
	check := func() {
		t.Helper()
		for address, container := range served {
			must(l.awaitServed(address, container))
		}
		if holders := holdersOf(l.hosts, "192.0.2.100"); len(holders) != 1 || holders[0] != old {
			t.Errorf("the holders of the address that only h3 may hold are %v", holders)
		}
	}
	check()
	must(old.upgrade())
	check()
	must(together(l.hosts, (*host).awaitHealth))
}

// startBackend starts the container SERVICE1 as a backend of a service.
func (h *host) startBackend(service string) error {
	name := service + "1"
	if err := inOrder(
		func() error { return h.dnet("container", "create", name) },
		func() error { return h.dnet("network", "connect", "shop", name, "--service", service) },
	); err != nil {
		return err
	}
	sandbox, err := h.api.Sandbox(h.lab.ctx, name)
	if err != nil {
		return err
	}
	return h.lab.serve(model.Source{Container: name, Host: h.number}, name, h.path(sandbox.Key))
}

// runLabeled starts the Docker container SERVICE1, whose labels declare a service.
func (h *host) runLabeled(o serviceRequest) error {
	name := o.service + "1"
	pid, err := h.engine(fmt.Sprintf(`docker run --detach --name %s --network shop --label dnet.service=%s %s --cgroup-parent /%s/%s busybox /busybox sleep 1000000 >/dev/null
		docker inspect --format '{{.State.Pid}}' %[1]s`, name, o.service, o.labels, h.lab.cgroup(), h))
	if err != nil {
		return err
	}
	return h.lab.serve(model.Source{Container: name, Host: h.number}, name, h.path("/proc/"+pid+"/ns/net"))
}

// awaitServed waits until a container answers the office at an address.
func (l *lab) awaitServed(address, container string) error {
	return l.await(container+" answers at "+address, func(context.Context) error { return l.served(address, container) })
}

// served returns an error unless a container answers the office's next connection to an address.
func (l *lab) served(address, container string) error {
	to := netip.MustParseAddrPort(address)
	r := route{namespace: l.router.Namespace(), source: outsideAddress(model.Office, to.Addr().Is6()), to: to}
	receivers := make(chan string, 1)
	if err := l.send(r, l.ticket(func(receiver string) { receivers <- receiver }), ticketSize, time.Second); err != nil {
		return err
	}
	if receiver := <-receivers; receiver != container {
		return fmt.Errorf("%s answers instead of %s", receiver, container)
	}
	return nil
}
