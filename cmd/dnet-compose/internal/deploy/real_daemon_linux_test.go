package deploy

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/project"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/survey"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
	"github.com/docker/libnetwork/cmd/internal/version"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/httpserver"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/test/rig"
)

// filledFields has the paths of the fields that are not empty in some answers of a daemon. The keys of a map, such as the
// names of labels, count as fields.
type filledFields map[string]bool

// add adds the fields of an answer.
func (f filledFields) add(t *testing.T, name string, answer any) {
	text, err := json.Marshal(answer)
	if err != nil {
		t.Fatal(err)
	}

	var decoded any
	if err := json.Unmarshal(text, &decoded); err != nil {
		t.Fatal(err)
	}
	f.addValue(name, decoded)
}

func (f filledFields) addValue(path string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for key, field := range value {
			f.addValue(path+"."+key, field)
		}
	case []any:
		for _, element := range value {
			f.addValue(path, element)
		}
	default:
		if !slices.Contains([]any{nil, false, 0.0, "", time.Time{}.Format(time.RFC3339)}, value) {
			f[path] = true
		}
	}
}

// addCluster adds the answers that a survey holds. A daemon knows less of another host's endpoints than of its own.
func (f filledFields) addCluster(t *testing.T, cluster survey.Cluster) {
	f.add(t, "hosts", cluster.Hosts)
	f.add(t, "networks", cluster.Networks)
	f.add(t, "policies", cluster.Policies)
	f.add(t, "services", cluster.Balanced)

	for _, endpoint := range cluster.Endpoints {
		if endpoint.HostID == "" {
			f.add(t, "own endpoints", endpoint)
		} else {
			f.add(t, "other endpoints", endpoint)
		}
	}
}

// askDaemon sends a daemon the requests of a deployment. backend is the ID of one of its endpoints.
func askDaemon(t *testing.T, daemon *client.Client, backend string) filledFields {
	ctx := t.Context()
	fields := filledFields{}

	fields.addCluster(t, survey.Cluster{
		Hosts:     fixture.Must[[]httpapi.Host](t)(daemon.Hosts(ctx)),
		Endpoints: fixture.Must[[]httpapi.Endpoint](t)(daemon.Services(ctx, client.EndpointFilter{})),
		Networks:  fixture.Must[[]httpapi.Network](t)(daemon.Networks(ctx, client.NetworkFilter{})),
		Policies:  fixture.Must[[]httpapi.Policy](t)(daemon.Policies(ctx, "")),
		Balanced:  fixture.Must[[]httpapi.BalancedService](t)(daemon.BalancedServices(ctx, "")),
	})
	fields.add(t, "info", fixture.Must[httpapi.Info](t)(daemon.Info(ctx)))
	fields.add(t, "membership", fixture.Must[httpapi.Membership](t)(daemon.Membership(ctx, backend)))
	fields.add(t, "stopping", fixture.Must[httpapi.StoppingReport](t)(daemon.MarkStoppingFor(ctx, backend, time.Minute)))

	return fields
}

// handlerTransport serves each request with a handler, without a socket.
type handlerTransport struct{ http.Handler }

func (h handlerTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Body == nil {
		r.Body = http.NoBody
	}

	recorder := httptest.NewRecorder()
	h.ServeHTTP(recorder, r)

	return recorder.Result(), nil
}

// attachBackend starts a container of the project "app" on a host, as a backend that publishes a port. It returns the ID of
// the endpoint. The port has the one protocol that needs no socket.
func attachBackend(t *testing.T, h *rig.Host, n *engine.Network, service string) string {
	name := "app-" + service + "-1"
	id := service + "-" + h.String()
	namespace := fixture.Must[string](t)(h.CreateNamespace(t.Context()))

	sandbox := engine.Sandbox{ContainerID: fmt.Sprintf("docker-%x", sha256.Sum256([]byte(id)))}
	sandbox.Namespace = engine.Namespace{Kind: engine.Given, Path: namespace}
	sandbox.Runtime = cnm.Runtime{Name: name, Labels: map[string]string{project.LabelProject: "app", project.LabelComposeService: service}}

	ports := []engine.PortBinding{{Protocol: uint8(netstate.SCTP), HostPort: 80, Port: 80}}
	_, endpoint, err := h.Engine.Attach(t.Context(), sandbox, engine.Endpoint{Name: id, NetworkID: n.ID, Service: service, IngressPorts: ports})
	if err != nil {
		t.Fatal(err)
	}

	return endpoint.ID
}

// askRealDaemon returns the fields that the real API fills for a project like that of askFakeDaemon.
func askRealDaemon(t *testing.T) (fields filledFields) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		t, ctx := c.T, c.T.Context()
		here, there := c.Hosts()[0], c.Hosts()[1]
		n := c.CreateNetwork("app_default", false)

		server := httpserver.New(httpserver.Options{Engine: here.Engine, Version: version.Number, DockerAPI: project.DockerAPISocket})
		defer server.Close() //nolint:errcheck // it cannot fail
		inProcess := client.WithTransport(func(http.RoundTripper) http.RoundTripper { return handlerTransport{server} })
		daemon := fixture.Must[*client.Client](t)(client.New("", inProcess))

		// The service "site" keeps the port for which "web" waits.
		keeper := there.View().Endpoint(attachBackend(t, there, n, "site"))
		c.Advance(time.Second)
		backend := attachBackend(t, here, n, "web")
		attachBackend(t, there, n, "web")
		c.Advance(time.Second)

		keep := []httpapi.KeptName{{Names: []string{"web"}, Holder: "app-web", Service: "web"}}
		fixture.Must[[]httpapi.KeptName](t)(daemon.UpdateNames(ctx, n.Name, httpapi.NamesUpdate{Project: "app", Keep: keep}))

		const owner = "compose.app"
		policy := httpapi.DeclaredPolicy{From: []string{"app=web"}, Labels: map[string]string{project.LabelHash: "1"}}
		declared := httpapi.DeclaredNetwork{External: true, Policies: map[string]httpapi.DeclaredPolicy{"db": policy}}
		declaration := httpapi.Apply{Owner: owner}
		declaration.Networks = map[string]httpapi.DeclaredNetwork{n.Name: declared}
		fixture.Must[httpapi.ApplyReport](t)(daemon.Apply(ctx, declaration, false))

		database := map[string]string{project.LabelProject: "app", project.LabelComposeService: "db"}
		superseded := httpapi.SupersededUpdate{Owner: owner, Superseded: []httpapi.Supersession{{Host: there.ID(), Labels: database}}}
		reservation := httpapi.ServiceReserve{Service: "web", Reservation: httpapi.Reservation{Owner: owner, Links: []string{"api"}, Hosts: []string{"id"}}}
		err := errors.Join(
			daemon.SetSuperseded(ctx, n.Name, superseded),
			daemon.ReserveService(ctx, n.Name, reservation),
			there.DeleteSandbox(ctx, there.View().Sandbox(keeper.SandboxID)),
		)
		if err != nil {
			t.Fatal(err)
		}
		c.Advance(time.Second)

		fields = askDaemon(t, daemon, backend)
	})

	return fields
}

// askFakeDaemon returns the fields that the simulated daemon fills for a project with replicas, a link, a policy, a moved
// database and a port that another service keeps.
func askFakeDaemon(t *testing.T) (fields filledFields) {
	const file = `
services:
  web: {image: app, ports: ["80:80"]}
  db: {image: app, volumes: ["data:/data"], links: ["web:api"]}
volumes: {data: }
networks: {default: {x-dnet: {policies: {db: {from: app=web}}}}}`

	withSite(t, func(s *fakeSite) {
		s.Image("host1", "app", "1")
		s.place(file, "host1 web;host2 web db;host3")
		s.succeeds("up")
		s.place(file, "host1 web;host2 web;host3 db")
		s.succeeds("up --leave-data db")

		s.portKeeper = "site.app_default"
		s.clients.dockerAPI = project.DockerAPISocket
		fields = askDaemon(s.t, s.daemon(s.hosts[0]), s.hosts[0].containers[0].ID)
	})

	return fields
}

// Code that reads a field which only a simulated daemon fills passes its tests, and never works.
func TestSimulatedDaemonsFillOnlyRealFields(t *testing.T) {
	site := surveytest.NewSite()
	site.AddEndpoint("a", "app_default", "app", "web")
	site.AddEndpoint("b", "app_default", "app", "web")
	ofSurvey := filledFields{}
	ofSurvey.addCluster(t, site.Cluster)

	ofRealDaemon := askRealDaemon(t)

	for name, fields := range map[string]filledFields{"the simulated site": askFakeDaemon(t), "surveytest": ofSurvey} {
		if !fields["own endpoints.container_name"] || !fields["other endpoints.container_name"] {
			t.Errorf("%s lists no endpoints: %v", name, fields)
		}

		for _, path := range slices.Sorted(maps.Keys(fields)) {
			if !ofRealDaemon[path] {
				t.Errorf("%s fills %s, which the real daemon leaves empty", name, path)
			}
		}
	}
}
