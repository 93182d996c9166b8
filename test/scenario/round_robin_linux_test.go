package scenario

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/scenario/model"
)

// With DNS round robin, a service's name must list its Docker container, also behind a policy, after a crash and without
// quorum. A client that only waits on its connection must keep it meanwhile, and get an error once the container has ended.
func TestWrittenRoundRobinAndWaitingClient(t *testing.T) {
	l, must := mixedLab(t, []model.Host{{Runtime: model.Docker}, {IPTables: true}})
	docker := l.host(1)
	other := l.host(2)

	for i, step := range []model.Step{secretNet, model.Network{Name: "base", Host: 1, Overlay: true}, model.Start{
		Container: model.Container{Name: "client", Host: other.number},
		Endpoints: []model.Endpoint{{Container: "client", Network: "base", App: "client"}, {Container: "client", Network: "shop", App: "client"}},
	}} {
		must(l.step(i, step))
	}
	_, err := docker.engine("docker network create " + docker.networkFlags("shop") + " shop")
	must(err)
	must(docker.dnet("policy", "create", "db.shop", "--to", "app=db", "--from", "app=client"))
	must(docker.runLabeled(serviceRequest{service: "db", labels: "--label app=db --label dnet.service.endpoint-mode=dnsrr"}))
	address, err := docker.engine("docker inspect --format '{{.NetworkSettings.Networks.shop.IPAddress}}' db1")
	must(err)

	client := l.servers[model.Source{Container: "client", Host: other.number}]
	toBackend := route{namespace: client.namespace, to: netip.MustParseAddrPort(address + ":80")}
	must(l.awaitOnlyAddress(toBackend, "db"))
	conn, err := l.dial(toBackend, kerneltest.Limit)
	must(err)
	defer conn.Close() //nolint:errcheck // it is aborted
	echo := func() error { return l.echo(conn, l.ticket(func(string) {}), ticketSize, kerneltest.Limit) }
	must(echo())

	must(docker.stop(true))
	for _, kill := range []bool{false, true} { // a host saves its view after a delay, or when it stops
		must(other.stop(kill))
		must(other.start())
		must(l.awaitOnlyAddress(toBackend, "db"))
	}
	must(inOrder(echo, docker.start, l.awaitQuorum, echo))

	_, err = docker.engine("docker rm --force db1") // the test holds the server's socket, so no FIN is sent
	must(err)
	must(conn.SetDeadline(time.Now().Add(lostAfter + kerneltest.Limit)))
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNABORTED) && !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("the waiting client gets %v, want the end of its connection", err)
	}
}

// awaitOnlyAddress waits until a name resolves to the target of a route, and to nothing else, at the route's source.
func (l *lab) awaitOnlyAddress(r route, name string) error {
	toResolver := route{namespace: r.namespace, to: netip.MustParseAddrPort("127.0.0.11:53")}

	return l.await(name+" resolves to "+r.to.Addr().String(), func(context.Context) error {
		got, err := l.query(toResolver, name+".", time.Second)
		if err == nil && !slices.Equal(got, []netip.Addr{r.to.Addr()}) {
			return fmt.Errorf("it resolves to %v", got)
		}

		return err
	})
}
