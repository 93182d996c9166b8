package why_test

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// wantOutcome runs a trace with test connections, and returns the explanation. It checks the outcome, and that the given words occur in the
// steps or the advice.
func wantOutcome(t *testing.T, p *diagtest.Host, from, to string, port int, outcome string, words ...string) httpapi.Explanation {
	t.Helper()
	said := fixture.Must[httpapi.Explanation](t)(why.Answer(t.Context(), p.Options(), httpapi.Question{From: from, To: to, Port: port, Connect: new(true)}, nil))
	text := diagtest.FormatSteps(said) + "\n" + said.Next
	for _, want := range append(words, "") {
		if said.Outcome != outcome || !strings.Contains(text, want) {
			t.Errorf("from %s to %s:%d: %s; want %s and %q:\n%s", from, to, port, said.Outcome, outcome, want, text)
		}
	}
	return said
}

func listenIn(t *testing.T, namespace, address string) (listener net.Listener) {
	t.Helper()
	fixture.OK(t, kerneltest.Do(namespace, func() (err error) { listener, err = net.Listen("tcp", address); return err }))
	t.Cleanup(func() { fixture.OK(t, listener.Close()) })
	return listener
}

func TestWhyConnectsToEachBackend(t *testing.T) {
	p := town(t)
	fixture.Must[*engine.Endpoint](t)(p.Engine.CreateEndpoint(t.Context(), engine.Endpoint{Name: "shop", NetworkID: p.Network.ID, Balanced: true}))
	var last string
	for _, name := range []string{"a", "b", "c"} {
		sb, _ := p.Join(t, engine.Sandbox{ContainerID: name}, engine.Endpoint{Name: name, NetworkID: p.Network.ID, Service: "shop"})
		last = sb.Namespace.Path
		if name != "c" {
			kerneltest.Serve(t, last, name, diagtest.PortWeb)
		}
	}
	if said := wantOutcome(t, p, "db", "shop", diagtest.PortWeb, httpapi.OutcomeUnheard, `to "c" (`, "is refused", noListener); said.Tried != 3 || said.Failed != 1 {
		t.Errorf("%d of %d connections have failed, want 1 of 3", said.Failed, said.Tried)
	}
	stop := fixture.Must[func() error](t)(kerneltest.Hang(last, diagtest.PortWeb))
	wantOutcome(t, p, "db", "shop", diagtest.PortWeb, httpapi.OutcomeDropped, "times out", "accept queue is full", "it hangs")
	fixture.OK(t, stop())
	kerneltest.Serve(t, last, "c", diagtest.PortWeb)
	wantOutcome(t, p, "db", "shop", diagtest.PortWeb, httpapi.OutcomeArrives, "4 of 4 test connections succeed") // the last is to the VIP
}

const noListener = "no process in it listens"

func TestWhyNamesExhaustedSourcePorts(t *testing.T) {
	p := town(t)
	client, _ := p.Attach(t, p.Network, "client")
	address := wantOutcome(t, p, "client", "web", diagtest.PortWeb, httpapi.OutcomeArrives, "succeeds").Address
	diagtest.Shell(t, client.Namespace.Path, "echo 20000 20000 >/proc/sys/net/ipv4/ip_local_port_range")
	var conn net.Conn
	fixture.OK(t, kerneltest.Do(client.Namespace.Path, func() (err error) { conn, err = net.Dial("tcp", address+":80"); return err }))
	wantOutcome(t, p, "client", "web", diagtest.PortWeb, httpapi.OutcomeDropped, "no free source port", "ip_local_port_range")
	fixture.OK(t, conn.Close())
}

// Source ports run out for one destination, so the backend still accepts a connection at its own address.
func TestWhyBlamesNoBackendForTheVIP(t *testing.T) {
	p := town(t)
	service := fixture.Must[*engine.Endpoint](t)(p.Engine.CreateEndpoint(t.Context(), engine.Endpoint{Name: "shop", NetworkID: p.Network.ID, Balanced: true}))
	backend, _ := p.Join(t, engine.Sandbox{ContainerID: "a"}, engine.Endpoint{Name: "a", NetworkID: p.Network.ID, Service: "shop"})
	listenIn(t, backend.Namespace.Path, ":80")
	client, _ := p.Attach(t, p.Network, "client")
	diagtest.Shell(t, client.Namespace.Path, "echo 20000 20000 >/proc/sys/net/ipv4/ip_local_port_range")
	var conn net.Conn
	fixture.OK(t, kerneltest.Do(client.Namespace.Path, func() (err error) { conn, err = net.Dial("tcp", service.IPv4.Addr().String()+":80"); return err }))
	if said := wantOutcome(t, p, "client", "shop", diagtest.PortWeb, httpapi.OutcomeDropped, "no free source port"); said.Failed != said.Tried {
		t.Errorf("%d of %d connections are said to fail, but all to the VIP do:\n%s", said.Failed, said.Tried, diagtest.FormatSteps(said))
	}
	fixture.OK(t, conn.Close())
}

// A test connection carries no data, is made only on request, and goes only to containers.
func TestWhyConnectsNoFurther(t *testing.T) {
	const port = 7000
	p := town(t)
	listener := listenIn(t, p.Sandbox.Namespace.Path, ":7000")
	for _, connect := range []*bool{nil, new(false)} {
		fixture.Must[httpapi.Explanation](t)(why.Answer(t.Context(), p.Options(), httpapi.Question{From: "db", To: "web", Port: port, Connect: connect}, nil))
	}
	const waiting = "has not accepted all connections"
	if said := wantOutcome(t, p, "db", "web", port, httpapi.OutcomeArrives); strings.Contains(diagtest.FormatSteps(said), waiting) {
		t.Errorf("it has connected without a request:\n%s", diagtest.FormatSteps(said))
	}
	wantOutcome(t, p, "host", "web", port, httpapi.OutcomeArrives, waiting+" (1 waiting)")
	conn := fixture.Must[net.Conn](t)(listener.Accept())
	if data, err := io.ReadAll(conn); len(data) > 0 || errors.Join(err, conn.Close()) != nil {
		t.Errorf("the server has read %q, %v", data, err)
	}
	listenIn(t, p.Namespace, ":7000")
	listenIn(t, p.LAN.Neighbor, ":7000")
	for _, q := range [][2]string{{"db", "host"}, {"host", "host"}, {"db", kerneltest.NeighborIPv4}, {"host", kerneltest.NeighborIPv4}} {
		if said := wantOutcome(t, p, q[0], q[1], port, httpapi.OutcomeArrives); said.Tried != 0 {
			t.Errorf("%s has connected to %s", q[0], q[1])
		}
	}
	wantOutcome(t, p, "host", "host", diagtest.PortPublished, httpapi.OutcomeArrives, "succeeds")
}

func TestWhyKnowsWhatIsGone(t *testing.T) {
	p := town(t)
	fixture.Must[*engine.Endpoint](t)(p.Engine.CreateEndpoint(t.Context(), engine.Endpoint{Name: "jobs", NetworkID: p.Network.ID, Balanced: true}))
	sb, ep := p.Join(t, engine.Sandbox{ContainerID: "cache"}, engine.Endpoint{Name: "cache", NetworkID: p.Network.ID, Service: "jobs"})
	wantOutcome(t, p, "db", "cache", diagtest.PortWeb, httpapi.OutcomeUnheard)
	fixture.OK(t, p.Engine.Leave(t.Context(), ep, sb))
	for _, to := range []string{"cache", "CACHE.web", "jobs", ep.IPv4.Addr().String()} {
		wantOutcome(t, p, "db", to, diagtest.PortWeb, httpapi.OutcomeDropped, `container "cache" left network "web"`, "ps --all")
	}
	wantOutcome(t, p, "db", "stroe", diagtest.PortWeb, httpapi.OutcomeDropped, `did you mean "store"?`)
	wantOutcome(t, p, "lone", "example.org", diagtest.PortWeb, httpapi.OutcomeDropped, `internal networks only ("cell")`)

	next, _ := p.Join(t, engine.Sandbox{ContainerID: "cache2"}, engine.Endpoint{Name: "cache2", NetworkID: p.Network.ID, MyAliases: []string{"cache"}})
	kerneltest.Serve(t, next.Namespace.Path, "cache2", diagtest.PortWeb)
	wantOutcome(t, p, "db", ep.IPv4.Addr().String(), diagtest.PortWeb, httpapi.OutcomeDropped, "that name now has the address", "reload it")
	wantOutcome(t, p, "db", "cache", diagtest.PortWeb, httpapi.OutcomeArrives, "it has also used "+ep.IPv4.Addr().String())
}

func TestWhyTakesComposeNames(t *testing.T) {
	p := town(t)
	add := func(name, project, service string) {
		runtime := cnm.Runtime{Name: name, Labels: map[string]string{"com.docker.compose.project": project, "com.docker.compose.service": service}}
		id := "docker-" + strings.Repeat(name[len(name)-1:], 64)
		sb, _ := p.Join(t, engine.Sandbox{ContainerID: id, Runtime: runtime}, engine.Endpoint{Name: name, NetworkID: p.Network.ID, MyAliases: []string{service}})
		kerneltest.Serve(t, sb.Namespace.Path, name, diagtest.PortWeb)
	}
	add("shop-api-1", "shop", "api")
	add("shop-api-2", "shop", "api")
	wantOutcome(t, p, "api", "web", diagtest.PortWeb, httpapi.OutcomeArrives, `2 containers have it: "shop-api-`)
	add("blog-api-3", "blog", "api")
	wantOutcome(t, p, "web", "api", diagtest.PortWeb, httpapi.OutcomeArrives, `"api" belongs to several projects`, `"blog-api-3" (project "blog")`)
	for from, want := range map[string]string{"api": "belongs to several projects", "shop-apl-1": `did you mean "shop-api-1"`} {
		if _, err := why.Explain(t.Context(), p.Options(), from, "web", diagtest.PortWeb, "tcp"); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "docker-") {
			t.Errorf("from %s: %v; want %q", from, err, want)
		}
	}
	p.Attach(t, p.Network, "docker-"+strings.Repeat("a", 64))
	wantOutcome(t, p, "docker-aaaaaaaaaaaa", "web", diagtest.PortWeb, httpapi.OutcomeArrives, `container "docker-aaaaaaaaaaaa"`)
}
