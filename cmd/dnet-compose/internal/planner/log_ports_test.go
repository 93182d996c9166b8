package planner

import (
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/cmd/dnet-compose/internal/agent"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/projecttest"
	"github.com/docker/libnetwork/cmd/dnet-compose/internal/surveytest"
)

func TestLogPorts(t *testing.T) {
	const (
		apart   = "a collector;b app;"
		tcp     = "driver: syslog, options: {syslog-address: 'tcp://127.0.0.1:5514'}"
		udp     = "driver: gelf, options: {gelf-address: 'udp://localhost:12201'}"
		refusal = `refuse service "app" logs to port`
		warning = `refuse <nil>, warn [service "app" logs to port`
	)
	fresh := func(*surveytest.Site) {}
	running := func(hash string) func(*surveytest.Site) {
		return func(s *surveytest.Site) {
			s.B.Hashes = map[string]string{"app": hash}
			surveytest.StartContainer(s.B, "app")
			s.B.Containers[0].ImageID = s.B.Images.Find("x").ID
		}
	}
	hostsOwn := func(s *surveytest.Site) {
		s.B.Sockets = []agent.Socket{{Protocol: "tcp", Address: netip.MustParseAddrPort("127.0.0.1:5514"), Process: "rsyslogd"}}
	}

	tests := []struct {
		name, logging, hosts string
		change               func(*surveytest.Site)
		want                 string
	}{
		{"TCP", tcp, apart, fresh, refusal + ` 5514/tcp on loopback, which service "collector" does not publish on b`},
		{"UDP", udp, apart, fresh, refusal + " 12201/udp"},
		{"Fluentd's default", "driver: fluentd", apart, fresh, refusal + " 24224/tcp"},
		{"no scheme", "driver: fluentd, options: {fluentd-address: '[::1]:24224'}", apart, fresh, refusal},
		{"a plugin", "driver: loki, options: {loki-url: 'http://localhost:5514/push'}", apart, fresh, refusal},
		{"a second replica", tcp, "a collector app;b app", fresh, refusal},
		{"it runs there", tcp, apart, running("1"), warning},
		{"it would not start again", tcp, apart, running("2"), refusal},
		{"it would start again", udp, apart, running("2"), warning},
		{"the same host", tcp, "a;b app collector", fresh, ""},
		{"a collector with replicas", tcp, "a collector;b app;c collector", fresh, ""},
		{"the host's own collector", tcp, apart, hostsOwn, ""},
		{"another address", "driver: syslog, options: {syslog-address: 'tcp://192.0.2.1:5514'}", apart, fresh, ""},
		{"another protocol", "driver: syslog, options: {syslog-address: 'udp://127.0.0.1:5514'}", apart, fresh, ""},
		{"a socket", "driver: fluentd, options: {fluentd-address: 'unix:///run/fluentd.sock'}", apart, fresh, ""},
	}

	for _, test := range tests {
		model := projecttest.Load(t, `
services:
  collector: {image: x, ports: ["127.0.0.1:5514:514", "12201:12201/udp", "24224:24224"]}
  app: {image: x, logging: {`+test.logging+`}}`)

		s := surveytest.NewSite()
		third := *s.B
		third.Name = "c"
		third.ID = "c"
		s.Hosts = append(s.Hosts, &third)
		test.change(s)

		wantVerdict(t, test.name, surveytest.Place(t, model, test.hosts), s, test.want)
	}
}
