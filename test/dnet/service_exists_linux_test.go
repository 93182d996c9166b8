package dnet

import (
	"errors"
	"strings"
	"testing"
)

// Creating a service that another host's container has implied names an update, which the test then runs.
func TestServiceExistsAlready(t *testing.T) {
	beside(t, 2)
	hosts := newCluster(t, 2)
	hosts[0].dnet("network", "create", "--driver", "overlay", "app")
	hosts[0].dnet("container", "create", "one")
	hosts[0].dnet("network", "connect", "--service", "web", "app", "one")
	for i, m := range hosts {
		m.await("the service", func() error {
			if out, err := m.try("service", "inspect", "web.app"); err != nil {
				return errors.New(out)
			}
			return nil
		}, m.daemon.log)
		for arguments, says := range map[string]string{
			"web.app":                       "the service already exists; to change it, see: dnet service update --help",
			"--endpoint-mode dnsrr web.app": "cannot change its VIP",
			"one.app":                       "an endpoint with that name",
		} {
			if out, err := m.try(strings.Fields("service create " + arguments)...); err == nil || !strings.Contains(out, says) {
				t.Errorf("create %s: %v: %s; want %q", arguments, err, out, says)
			}
		}
		if i == 0 {
			if got := m.dnet("service", "ls", "--balanced", "--format", "{{.Name}}"); got != "web" {
				t.Errorf("a template lists %q, want web", got)
			}
			if got := m.dnet("service", "ls", "--balanced", "--filter", "name=other"); strings.Contains(got, "web") {
				t.Errorf("the filter is ignored:\n%s", got)
			}
			continue
		}
		out, _ := m.try("service", "create", "--alias", "www", "--check", "tcp:80", "--publish", "8080:80", "--port", "http=80", "--session-affinity", "ClientIP", "web.app")
		_, command, found := strings.Cut(out, "change it with: dnet ")
		if !found {
			t.Fatal(out)
		}
		m.dnet(strings.Fields(command)...)
		got := m.dnet("service", "inspect", "web.app")
		for _, want := range []string{"www", "tcp:80", "8080", "http=80", "ClientIP"} {
			if !strings.Contains(got, want) {
				t.Errorf("after %s, the service lacks %s:\n%s", command, want, got)
			}
		}
	}
}
