package dnet

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// TestServicesOfOtherHosts: what one host has published is listed, attached, detached and unpublished from another one, and
// keeps its id and its address.
func TestServicesOfOtherHosts(t *testing.T) {
	beside(t, 2)
	hosts := newCluster(t, 2)
	here, there := hosts[0], hosts[1]
	here.dnet("network", "create", "--driver", "overlay", "app")
	// row awaits the line of a service on a host that has all the words, and returns it.
	row := func(m *machine, service string, words ...string) (line string) {
		t.Helper()
		m.await("the service "+service, func() error {
			out, err := m.try("service", "ls", "--network", "app")
			for candidate := range strings.Lines(out) {
				fields := strings.Fields(candidate)
				line = candidate
				if len(fields) > 1 && fields[1] == service {
					for _, word := range words {
						if !strings.Contains(candidate, word) {
							return fmt.Errorf("%s: want %q", candidate, words)
						}
					}
					return err
				}
			}
			return errors.New(out)
		}, m.daemon.log)
		return line
	}
	gone := func(m *machine, service string) {
		t.Helper()
		m.await("the end of "+service, func() error {
			if out := m.dnet("service", "ls", "--network", "app"); strings.Contains(out, " "+service+" ") {
				return errors.New(out)
			}
			return nil
		}, m.daemon.log)
	}
	id := here.dnet("service", "publish", "--alias", "sql", "db.app")
	before := here.dnet("service", "inspect", "--format", "{{.IPAddress}}", "db.app")
	row(there, "db", id[:12])
	if out, err := there.try("service", "attach", "nobody", "db.app"); err == nil {
		t.Errorf("attached to a container that there is not: %s", out)
	}
	row(here, "db", id[:12])

	there.dnet("container", "create", "c1")
	there.dnet("service", "attach", "c1", "db.app")
	row(there, "db", id[:12], "c1")
	row(here, "db", id[:12], "c1")
	if after := there.dnet("inspect", "-f", "{{.NetworkSettings.IPAddress}}", "c1"); after != before || before == "" {
		t.Errorf("the service had %q, and has %q now", before, after)
	}
	here.connect("app", "client")
	here.await("its alias", func() error { _, err := here.try("exec", "client", "--", "getent", "hosts", "sql"); return err }, here.daemon.log)
	if out, err := here.try("service", "attach", "client", "db.app"); err == nil || !strings.Contains(out, "dnet service detach c1 db.app") {
		t.Errorf("it is in two containers: %v %s", err, out)
	}
	if out, err := here.try("service", "unpublish", "db.app"); err == nil || !strings.Contains(out, "leave it first") {
		t.Errorf("unpublished while it is in a container: %v %s", err, out)
	}
	here.dnet("service", "detach", "c1", "db.app")
	if out := there.dnet("inspect", "-f", "{{.NetworkSettings.IPAddress}}", "c1"); out != "" {
		t.Errorf("c1 still has %s", out)
	}
	here.dnet("service", "unpublish", id[:12]+".app")
	gone(here, "db")
	gone(there, "db")

	// By the whole id, and by the short one alone, on its own host and on the other.
	for i, key := range []func(string) string{func(id string) string { return id + ".app" }, func(id string) string { return id[:12] + ".app" }} {
		for _, m := range hosts {
			name := fmt.Sprint("web", i)
			id := here.dnet("service", "publish", name+".app")
			row(m, name)
			m.dnet("service", "unpublish", key(id))
			gone(m, name)
			gone(here, name)
		}
	}

	here.dnet("container", "rm", "client")
	there.dnet("container", "rm", "c1")
}
