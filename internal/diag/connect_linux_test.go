package diag_test

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// tried runs a trace with test connections, and returns the explanation. It checks the outcome, and that the given words occur in the
// steps or the advice.
func (p *examinedHost) tried(t *testing.T, from, to string, port int, outcome string, words ...string) httpapi.Explanation {
	t.Helper()
	said := must[httpapi.Explanation](t)(why.Answer(t.Context(), p.options(), httpapi.Question{From: from, To: to, Port: port, Connect: new(true)}, nil))
	text := lines(said) + "\n" + said.Next
	for _, want := range append(words, "") {
		if said.Outcome != outcome || !strings.Contains(text, want) {
			t.Errorf("from %s to %s:%d: %s; want %s and %q:\n%s", from, to, port, said.Outcome, outcome, want, text)
		}
	}
	return said
}

func listenIn(t *testing.T, namespace, address string) (listener net.Listener) {
	t.Helper()
	check(t, kerneltest.Do(namespace, func() (err error) { listener, err = net.Listen("tcp", address); return err }))
	t.Cleanup(func() { check(t, listener.Close()) })
	return listener
}

func TestWhyConnectsToEachBackend(t *testing.T) {
	p := town(t)
	must[*engine.Endpoint](t)(p.engine.CreateEndpoint(t.Context(), engine.Endpoint{Name: "shop", NetworkID: p.network.ID, Balanced: true}))
	var last string
	for _, name := range []string{"a", "b", "c"} {
		sb, _ := p.join(t, engine.Sandbox{ContainerID: name}, engine.Endpoint{Name: name, NetworkID: p.network.ID, Service: "shop"})
		last = sb.Namespace.Path
		if name != "c" {
			kerneltest.Serve(t, last, name, portWeb)
		}
	}
	if said := p.tried(t, "db", "shop", portWeb, httpapi.OutcomeUnheard, `to "c" (`, "is refused", noListener); said.Tried != 3 || said.Failed != 1 {
		t.Errorf("%d of %d connections have failed, want 1 of 3", said.Failed, said.Tried)
	}
	stop := must[func() error](t)(kerneltest.Hang(last, portWeb))
	p.tried(t, "db", "shop", portWeb, httpapi.OutcomeDropped, "times out", "accept queue is full", "it hangs")
	check(t, stop())
	kerneltest.Serve(t, last, "c", portWeb)
	p.tried(t, "db", "shop", portWeb, httpapi.OutcomeArrives, "4 of 4 test connections succeed") // the last is to the VIP
}

const noListener = "no process in it listens"

func TestWhyNamesExhaustedSourcePorts(t *testing.T) {
	p := town(t)
	client, _ := p.attach(t, p.network, "client")
	address := p.tried(t, "client", "web", portWeb, httpapi.OutcomeArrives, "succeeds").Address
	sh(t, client.Namespace.Path, "echo 20000 20000 >/proc/sys/net/ipv4/ip_local_port_range")
	var conn net.Conn
	check(t, kerneltest.Do(client.Namespace.Path, func() (err error) { conn, err = net.Dial("tcp", address+":80"); return err }))
	p.tried(t, "client", "web", portWeb, httpapi.OutcomeDropped, "no free source port", "ip_local_port_range")
	check(t, conn.Close())
}

// Source ports run out for one destination, so the backend still accepts a connection at its own address.
func TestWhyBlamesNoBackendForTheVIP(t *testing.T) {
	p := town(t)
	service := must[*engine.Endpoint](t)(p.engine.CreateEndpoint(t.Context(), engine.Endpoint{Name: "shop", NetworkID: p.network.ID, Balanced: true}))
	backend, _ := p.join(t, engine.Sandbox{ContainerID: "a"}, engine.Endpoint{Name: "a", NetworkID: p.network.ID, Service: "shop"})
	listenIn(t, backend.Namespace.Path, ":80")
	client, _ := p.attach(t, p.network, "client")
	sh(t, client.Namespace.Path, "echo 20000 20000 >/proc/sys/net/ipv4/ip_local_port_range")
	var conn net.Conn
	check(t, kerneltest.Do(client.Namespace.Path, func() (err error) { conn, err = net.Dial("tcp", service.IPv4.Addr().String()+":80"); return err }))
	if said := p.tried(t, "client", "shop", portWeb, httpapi.OutcomeDropped, "no free source port"); said.Failed != said.Tried {
		t.Errorf("%d of %d connections are said to fail, but all to the VIP do:\n%s", said.Failed, said.Tried, lines(said))
	}
	check(t, conn.Close())
}

// A test connection carries no data, is made only on request, and goes only to containers.
func TestWhyConnectsNoFurther(t *testing.T) {
	const port = 7000
	p := town(t)
	listener := listenIn(t, p.sandbox.Namespace.Path, ":7000")
	for _, connect := range []*bool{nil, new(false)} {
		must[httpapi.Explanation](t)(why.Answer(t.Context(), p.options(), httpapi.Question{From: "db", To: "web", Port: port, Connect: connect}, nil))
	}
	const waiting = "has not accepted all connections"
	if said := p.tried(t, "db", "web", port, httpapi.OutcomeArrives); strings.Contains(lines(said), waiting) {
		t.Errorf("it has connected without a request:\n%s", lines(said))
	}
	p.tried(t, "host", "web", port, httpapi.OutcomeArrives, waiting+" (1 waiting)")
	conn := must[net.Conn](t)(listener.Accept())
	if data, err := io.ReadAll(conn); len(data) > 0 || errors.Join(err, conn.Close()) != nil {
		t.Errorf("the server has read %q, %v", data, err)
	}
	listenIn(t, p.host, ":7000")
	listenIn(t, p.lan.Neighbor, ":7000")
	for _, q := range [][2]string{{"db", "host"}, {"host", "host"}, {"db", kerneltest.NeighborIPv4}, {"host", kerneltest.NeighborIPv4}} {
		if said := p.tried(t, q[0], q[1], port, httpapi.OutcomeArrives); said.Tried != 0 {
			t.Errorf("%s has connected to %s", q[0], q[1])
		}
	}
	p.tried(t, "host", "host", portPublished, httpapi.OutcomeArrives, "succeeds")
}

func TestWhyKnowsWhatIsGone(t *testing.T) {
	p := town(t)
	must[*engine.Endpoint](t)(p.engine.CreateEndpoint(t.Context(), engine.Endpoint{Name: "jobs", NetworkID: p.network.ID, Balanced: true}))
	sb, ep := p.join(t, engine.Sandbox{ContainerID: "cache"}, engine.Endpoint{Name: "cache", NetworkID: p.network.ID, Service: "jobs"})
	p.tried(t, "db", "cache", portWeb, httpapi.OutcomeUnheard)
	check(t, p.engine.Leave(t.Context(), ep, sb))
	for _, to := range []string{"cache", "CACHE.web", "jobs", ep.IPv4.Addr().String()} {
		p.tried(t, "db", to, portWeb, httpapi.OutcomeDropped, `container "cache" left network "web"`, "ps --all")
	}
	p.tried(t, "db", "stroe", portWeb, httpapi.OutcomeDropped, `did you mean "store"?`)
	p.tried(t, "lone", "example.org", portWeb, httpapi.OutcomeDropped, `internal networks only ("cell")`)

	next, _ := p.join(t, engine.Sandbox{ContainerID: "cache2"}, engine.Endpoint{Name: "cache2", NetworkID: p.network.ID, MyAliases: []string{"cache"}})
	kerneltest.Serve(t, next.Namespace.Path, "cache2", portWeb)
	p.tried(t, "db", ep.IPv4.Addr().String(), portWeb, httpapi.OutcomeDropped, "that name now has the address", "reload it")
	p.tried(t, "db", "cache", portWeb, httpapi.OutcomeArrives, "it has also used "+ep.IPv4.Addr().String())
}

func TestWhyTakesComposeNames(t *testing.T) {
	p := town(t)
	add := func(name, project, service string) {
		runtime := cnm.Runtime{Name: name, Labels: map[string]string{"com.docker.compose.project": project, "com.docker.compose.service": service}}
		id := "docker-" + strings.Repeat(name[len(name)-1:], 64)
		sb, _ := p.join(t, engine.Sandbox{ContainerID: id, Runtime: runtime}, engine.Endpoint{Name: name, NetworkID: p.network.ID, MyAliases: []string{service}})
		kerneltest.Serve(t, sb.Namespace.Path, name, portWeb)
	}
	add("shop-api-1", "shop", "api")
	add("shop-api-2", "shop", "api")
	p.tried(t, "api", "web", portWeb, httpapi.OutcomeArrives, `2 containers have it: "shop-api-`)
	add("blog-api-3", "blog", "api")
	p.tried(t, "web", "api", portWeb, httpapi.OutcomeArrives, `"api" belongs to several projects`, `"blog-api-3" (project "blog")`)
	for from, want := range map[string]string{"api": "belongs to several projects", "shop-apl-1": `did you mean "shop-api-1"`} {
		if _, err := why.Explain(t.Context(), p.options(), from, "web", portWeb, "tcp"); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "docker-") {
			t.Errorf("from %s: %v; want %q", from, err, want)
		}
	}
	p.attach(t, p.network, "docker-"+strings.Repeat("a", 64))
	p.tried(t, "docker-aaaaaaaaaaaa", "web", portWeb, httpapi.OutcomeArrives, `container "docker-aaaaaaaaaaaa"`)
}
