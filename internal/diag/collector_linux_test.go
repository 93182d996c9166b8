package diag_test

import (
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/diag/bundle"
	"github.com/docker/libnetwork/internal/diag/diagtest"
	"github.com/docker/libnetwork/internal/diag/metrics"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// gather returns the values of all series, as name{label="value",...}.
func gather(t testing.TB, o diag.Options) map[string]float64 {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(metrics.NewCollector(o))
	return gathered(t, registry)
}

func gathered(t testing.TB, registry *prometheus.Registry) map[string]float64 {
	t.Helper()
	out := make(map[string]float64)
	families, err := registry.Gather()
	fixture.OK(t, err)
	for _, family := range families {
		for _, m := range family.GetMetric() {
			var labels []string
			for _, pair := range m.GetLabel() {
				labels = append(labels, pair.GetName()+"="+pair.GetValue())
			}
			name := family.GetName() + "{" + strings.Join(labels, ",") + "}"
			switch {
			case m.GetHistogram() != nil:
				out[name] = float64(m.GetHistogram().GetSampleCount())
			case m.GetCounter() != nil:
				out[name] = m.GetCounter().GetValue()
			default:
				out[name] = m.GetGauge().GetValue()
			}
		}
	}
	return out
}

func TestCollector(t *testing.T) {
	p := diagtest.NewHost(t)
	fixture.Must[*engine.Endpoint](t)(p.Engine.CreateEndpoint(t.Context(), engine.Endpoint{Name: "idle", NetworkID: p.Network.ID}))
	kerneltest.Serve(t, p.Sandbox.Namespace.Path, "web", diagtest.PortWeb)
	if _, err := kerneltest.Ask(p.Namespace, "tcp", diagtest.Prefixes(p.Engine.View().Members(p.Sandbox.ID)[0])[0].Addr().String()+":80", kerneltest.Limit); err != nil {
		t.Fatal(err)
	}
	if _, err := p.Engine.CreateSandbox(t.Context(), engine.Sandbox{ContainerID: "web"}); err == nil {
		t.Fatal("a second sandbox of one container")
	}
	fixture.OK(t, kerneltest.Do(p.Sandbox.Namespace.Path, func() error {
		question := new(dns.Msg).SetQuestion("web.", dns.TypeA)
		_, _, err := new(dns.Client).Exchange(question, "127.0.0.11:53")
		return err
	}))
	got := gather(t, p.Options())
	pool := p.Pool().String()
	for name, want := range map[string]float64{
		"libnetwork_networks{driver=bridge}":                                                1,
		"libnetwork_endpoints{network=web,state=joined}":                                    1,
		"libnetwork_endpoints{network=web,state=idle}":                                      1,
		"libnetwork_sandboxes{}":                                                            1,
		"libnetwork_addresses_used{network=web,pool=" + pool + "}":                          3,
		"libnetwork_addresses_available{network=web,pool=" + pool + "}":                     65536 - 2 - 3,
		"libnetwork_published_ports{protocol=tcp}":                                          2,
		"libnetwork_published_ports{protocol=udp}":                                          2,
		"libnetwork_published_ports{protocol=sctp}":                                         0,
		"libnetwork_firewall_info{backend=nftables}":                                        1,
		"libnetwork_proxy_crowded_total{result=refused}":                                    0,
		"libnetwork_operation_duration_seconds{operation=create network}":                   1,
		"libnetwork_operation_duration_seconds{operation=create sandbox}":                   2,
		"libnetwork_operation_failures_total{kind=already exists,operation=create sandbox}": 1,
		"libnetwork_dns_queries_total{result=failed}":                                       0,
		"libnetwork_dns_queries_total{result=local}":                                        1,
		"libnetwork_repaired_total{}":                                                       0,
		"libnetwork_network_errors_total{direction=receive,network=web}":                    0,
	} {
		if value, ok := got[name]; !ok || value != want {
			t.Errorf("%s: %v, %v; want %v", name, value, ok, want)
		}
	}
	if got["libnetwork_network_bytes_total{direction=transmit,network=web}"] < 100 {
		t.Errorf("no traffic: %v", got)
	}
}

// What a container has counted stays when it goes.
func TestTrafficStays(t *testing.T) {
	p := diagtest.NewHost(t)
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(metrics.NewCollector(p.Options()))
	const series = "libnetwork_network_packets_total{direction=receive,network=web}"
	fixture.OK(t, kerneltest.Ping(p.Namespace, diagtest.Prefixes(p.Engine.View().Members(p.Sandbox.ID)[0])[0].Addr()))
	before := gathered(t, registry)[series]
	fixture.OK(t, p.Engine.DeleteSandbox(t.Context(), p.Sandbox))
	after, found := gathered(t, registry)[series]
	if before < 1 || !found || after != before {
		t.Errorf("%v, and %v after the container had gone", before, after)
	}
	fixture.OK(t, p.Engine.DeleteNetwork(t.Context(), p.Network))
	if after, found := gathered(t, registry)[series]; found {
		t.Errorf("a network that has gone has %v", after)
	}
}

func TestTrafficOfContainers(t *testing.T) {
	p := diagtest.NewHost(t)
	o := p.Options()
	o.PerContainer = true
	const series = "libnetwork_network_bytes_total{container=web,direction=receive,interface=eth0,network=web}"
	if _, ok := gather(t, o)[series]; !ok {
		t.Errorf("no series %s", series)
	}
}

// TestEachMetricIsThere wants what the table of metrics has, and nothing else. Outside a cluster, those of clusters have no value.
func TestEachMetricIsThere(t *testing.T) {
	p := diagtest.NewHost(t)
	p.Engine.Close()
	p.Open(t, engine.Config{ConntrackLimit: testLimit})
	flood(t, p.Sandbox.Namespace.Path, netip.MustParseAddr(kerneltest.HostIPv4))
	_, err := p.Engine.CreateSandbox(t.Context(), engine.Sandbox{ContainerID: "web"})
	if err == nil {
		t.Fatal("a second sandbox of one container")
	}
	fixture.Must[*engine.Endpoint](t)(p.Engine.CreateEndpoint(t.Context(), engine.Endpoint{Name: "service", NetworkID: p.Network.ID, Balanced: true}))
	fixture.OK(t, p.Engine.CreatePolicy(t.Context(), p.Network, engine.Policy{Name: "closed"}))
	there := make(map[string]bool)
	for name := range gather(t, p.Options()) {
		there[name[:strings.IndexByte(name, '{')]] = true
	}
	descriptions := make(chan *prometheus.Desc, 100)
	metrics.NewCollector(p.Options()).Describe(descriptions)
	close(descriptions)
	for d := range descriptions {
		_, name, _ := strings.Cut(d.String(), `fqName: "`)
		name, _, _ = strings.Cut(name, `"`)
		if ofCluster := strings.HasPrefix(name, "libnetwork_cluster_") || strings.HasPrefix(name, "libnetwork_etcd_"); there[name] == ofCluster {
			t.Errorf("%s: has a value: %v", name, there[name])
		}
		delete(there, name)
	}
	if len(there) > 0 {
		t.Errorf("not described: %v", there)
	}
}

func TestHandler(t *testing.T) {
	p := diagtest.NewHost(t)
	answer := httptest.NewRecorder()
	metrics.Handler(p.Options()).ServeHTTP(answer, httptest.NewRequest("GET", "/metrics", nil))
	body := answer.Body.String()
	for _, want := range []string{`libnetwork_build_info{go="go1.`, `libnetwork_operation_duration_seconds_bucket{operation="join endpoint",le="+Inf"} 1`, "go_goroutines ", "process_open_fds "} {
		if !strings.Contains(body, want) {
			t.Errorf("status %d, without %q", answer.Code, want)
		}
	}
}

func TestState(t *testing.T) {
	p := diagtest.NewHost(t)
	text := encoded(t, bundle.State(p.Engine))
	for _, want := range []string{`"records"`, p.Network.ID, p.Sandbox.ID, `"statistics"`, "join endpoint"} {
		if !strings.Contains(text, want) {
			t.Errorf("without %q:\n%s", want, text)
		}
	}
}
