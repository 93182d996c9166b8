package scenario

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/test/scenario/model"
)

// newerOption is one way to ask for an option that release 52b1347 would ignore.
type newerOption struct {
	// command is typed on h2. If it is empty, a Docker container on h1 has labels instead.
	command, labels string
	// file is the content of the file that the command applies.
	file string
	// service has a backend at port 80, which clients then reach at address.
	service, address string
}

func newerOptions() []newerOption {
	return []newerOption{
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

// Beside a host of release 52b1347, floating addresses and services of more than 64 ports are refused with that host's
// name, by commands, files and labels. Once it is upgraded they are accepted, and it serves them.
func TestOptionsBesidePreviousRelease(t *testing.T) {
	const refusal = "hosts h3 run an earlier release"
	l, must := mixedLab(t, []model.Host{{Runtime: model.Docker}, {IPTables: true}, {}}, 3)
	docker, typist, old, network := l.host(1), l.host(2), l.host(3), secretNet
	network.IPv6 = true
	for i, step := range []model.Step{network, web, backend("a", 2), model.Start{Container: model.Container{Name: "spare", Host: 2}}} {
		must(l.step(i, step))
	}
	must(typist.dnet("service", "create", "--publish", "9017-9080:17-80", "short.shop"))
	must(typist.startBackend("short"))
	must(l.awaitServed("192.0.2.3:9080", "short1"))

	_, err := docker.engine("docker network create " + docker.networkFlags("shop") + " shop")
	must(err)
	for _, o := range newerOptions() {
		if o.command == "" {
			must(docker.runLabeled(o))
			must(docker.awaitDoctor(o.service+"1", refusal))
			continue
		}
		must(os.WriteFile(filepath.Join(l.dir, o.service+".yaml"), []byte(o.file), 0o600))
		if err := typist.dnet(strings.Fields(o.command)...); !strings.Contains(fmt.Sprint(err), refusal) {
			t.Errorf("dnet %s: got %v, want %q", o.command, err, refusal)
		}
	}
	must(together(l.hosts, (*host).publishesNothingNew))
	must(l.awaitServed("192.0.2.3:8080", "a"))

	must(old.upgrade(true))
	for _, o := range newerOptions() {
		served := o.service + "1"
		if o.command != "" {
			must(typist.dnet(strings.Fields(o.command)...))
		}
		switch {
		case o.service == "web":
			served = "a"
		case o.service == "member":
			served = "spare"
		case o.command != "":
			must(typist.startBackend(o.service))
		}
		must(l.awaitServed(o.address, served))
	}
	if holders := holdersOf(l.hosts, "192.0.2.100"); len(holders) != 1 || holders[0] != old {
		t.Errorf("the holders of the address that only h3 may hold are %v", holders)
	}
	must(docker.awaitDoctor("", refusal))
	must(together(l.hosts, (*host).checkHealth))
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
func (h *host) runLabeled(o newerOption) error {
	name := o.service + "1"
	pid, err := h.engine(fmt.Sprintf(`docker run --detach --name %s --network shop --label dnet.service=%s %s --cgroup-parent /%s/%s busybox /busybox sleep 1000000 >/dev/null
		docker inspect --format '{{.State.Pid}}' %[1]s`, name, o.service, o.labels, h.lab.cgroup(), h))
	if err != nil {
		return err
	}
	return h.lab.serve(model.Source{Container: name, Host: h.number}, name, h.path("/proc/"+pid+"/ns/net"))
}

// awaitDoctor waits until a finding about a container contains text. Without a container, it waits until none does.
func (h *host) awaitDoctor(container, text string) error {
	return h.lab.await(fmt.Sprintf("doctor on %s says %q of container %q only", h, text, container), func(ctx context.Context) error {
		findings, err := h.api.Doctor(ctx)
		says := false
		for _, f := range findings {
			says = says || strings.Contains(f.Message, container) && strings.Contains(f.Message, text)
		}
		if says != (container != "") {
			return errors.Join(err, fmt.Errorf("it says %+v", findings))
		}
		return err
	})
}

// publishesNothingNew returns an error if a refused request has left a service, an endpoint or a floating address.
func (h *host) publishesNothingNew() error {
	endpoints, err := h.api.Endpoints(h.lab.ctx, client.EndpointFilter{})
	for _, o := range newerOptions() {
		for _, e := range endpoints {
			if o.service != "web" && (e.Name == o.service || e.Service == o.service) {
				err = errors.Join(err, fmt.Errorf("%s has %+v", h, e))
			}
		}
		if address := netip.MustParseAddrPort(o.address).Addr(); address != lanAddress(3, false) && len(holdersOf([]*host{h}, address.String())) > 0 {
			err = errors.Join(err, fmt.Errorf("%s holds %s", h, address))
		}
	}
	return err
}

// awaitServed waits until a container answers the office at an address.
func (l *lab) awaitServed(address, container string) error {
	to := netip.MustParseAddrPort(address)
	r := route{namespace: l.router.Namespace(), source: outsideAddress(model.Office, to.Addr().Is6()), to: to}
	return l.await(container+" answers at "+address, func(context.Context) error {
		receivers := make(chan string, 1)
		if err := l.send(r, l.ticket(func(receiver string) { receivers <- receiver }), ticketSize, time.Second); err != nil {
			return err
		}
		if receiver := <-receivers; receiver != container {
			return fmt.Errorf("%s does", receiver)
		}
		return nil
	})
}
