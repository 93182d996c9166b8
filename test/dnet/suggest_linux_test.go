package dnet

import (
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// buildSite is a host with the network "ci" and a web server "db" in it. Outside, all names lead to one web server.
type buildSite struct{ *machine }

func newBuildSite(t *testing.T) buildSite {
	lan := kerneltest.NewLan(t)
	var packets net.PacketConn
	if err := kerneltest.Do(lan.Neighbor, func() (err error) {
		packets, err = net.ListenPacket("udp", kerneltest.NeighborIPv4+":53")
		return err
	}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = packets.Close() })
	go func() {
		_ = dns.ActivateAndServe(nil, packets, dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
			reply := new(dns.Msg).SetReply(query)
			if q := query.Question[0]; q.Qtype == dns.TypeA {
				reply.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: q.Qclass, Ttl: 1}, A: net.ParseIP(kerneltest.RemoteIPv4)}}
			}
			_ = w.WriteMsg(reply)
		}))
	}()
	s := buildSite{newMachine(t, lan.Host)}
	s.start()
	s.dnet("network", "create", "ci")
	s.connect("ci", "db", "--label", "app=db")
	for _, namespace := range []string{lan.Remote, lan.Neighbor, s.dnet("sandbox", "key", "db")} {
		serveHTTP(t, namespace, ":443", ":5432")
	}
	return s
}

func serveHTTP(t *testing.T, namespace string, addresses ...string) {
	for _, address := range addresses {
		var listener net.Listener
		if err := kerneltest.Do(namespace, func() (err error) {
			listener, err = net.Listen("tcp", address)
			return err
		}); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = listener.Close() })
		go func() {
			_ = http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "served") }))
		}()
	}
}

// builds runs curl for each target, in a container that ends with it.
func (s buildSite) builds(want bool, targets ...string) {
	s.t.Helper()
	limit := "0.4"
	if want {
		limit = "20"
	}
	for _, target := range targets {
		out, err := s.try("run", "--name", "builder", "--network", "ci", "--label", "app=build", "--dns", kerneltest.NeighborIPv4, "--",
			"curl", "--silent", "--show-error", "--noproxy", "*", "--connect-timeout", limit, "http://"+target)
		if strings.Contains(out, "served") != want || (!want && !strings.Contains(out, "curl:")) {
			s.t.Errorf("%s: %v: %s; want that it is reached: %v", target, err, out, want)
		}
	}
}

// TestSuggest applies what was suggested after a workload, which must pass again while everything else is dropped.
func TestSuggest(t *testing.T) {
	for name, prepare := range map[string][]string{
		"audit":  {"policy", "create", "watch.ci", "--egress", "--audit", "--for", "app=build", "--allow", "kept.example.org:443"},
		"record": {"flows", "record", "--for", "app=build"},
	} {
		t.Run(name, func(t *testing.T) {
			beside(t, 1)
			s := newBuildSite(t)
			s.refuse("no connections were recorded", "policy", "suggest", "--for", "app=build")
			s.dnet(prepare...)
			workload := []string{"kept.example.org:443", "deb.example.org:443", "db:5432", kerneltest.NeighborIPv4 + ":5432"}
			s.builds(true, workload...)
			s.listsFlows("builder -> deb.example.org:443", "builder -> db:5432", "builder -> "+workload[3])
			file := s.dnet("policy", "suggest", "--for", "app=build")
			t.Log(file)
			s.dnet("apply", "-f", s.declares(file))
			s.builds(true, workload...)
			s.builds(false, "files.example.net:443", "deb.example.org:5432", "db:443", kerneltest.NeighborIPv4+":443", kerneltest.RemoteIPv4+":443")
			s.listsFlows("builder -> files.example.net (DNS lookup)  dropped by build-egress.ci", "builder -> deb.example.org:5432  dropped by build-egress.ci",
				"builder -> db:443  dropped by build-egress.ci", "builder -> "+kerneltest.RemoteIPv4+":443  dropped by build-egress.ci")
		})
	}
}

func TestFlowsOfEgressPolicy(t *testing.T) {
	beside(t, 1)
	s := newBuildSite(t)
	s.dnet("policy", "create", "build.ci", "--egress", "--for", "app=build", "--allow", "*.example.org:443", "--allow", "192.0.2.0/24:5432")
	s.labeled("ci", "sender", "build")
	f := s.followFlows("--for", "app=build")
	s.builds(true, "deb.example.org:443")
	s.builds(false, "files.example.net:443", "deb.example.org:5432")
	s.reaches("sender", kerneltest.RemoteIPv4, false)
	f.prints("builder -> deb.example.org:443  allowed by build.ci\n", "builder -> files.example.net (DNS lookup)  dropped by build.ci\n",
		"builder -> deb.example.org:5432  dropped by build.ci\n", "sender -> "+kerneltest.RemoteIPv4+":80/udp  dropped by build.ci\n")
	if out := f.log.String(); strings.Count(out, "allowed") != 1 {
		t.Errorf("what was dropped is shown as allowed, too:\n%s", out)
	}
	c := s.client()
	defer c.Close()
	var metrics strings.Builder
	err := c.Metrics(t.Context(), &metrics)
	if counter := `libnetwork_policy_denied_packets_total{network="ci",policy="build",verdict="dropped"} `; err != nil ||
		!strings.Contains(metrics.String(), counter) || strings.Contains(metrics.String(), counter+"0") {
		t.Errorf("metrics: %v\n%s", err, &metrics)
	}
}
