package controller_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
	"github.com/docker/libnetwork/types"
)

// Refresh changes the name servers that are asked, and the lines in other containers' hosts
// files, at once.
func TestRefreshIsFollowed(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	parentHosts := filepath.Join(t.TempDir(), "hosts")
	parent := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("parent", libnetwork.OptionHostsPath(parentHosts)))
	namespace := libnetwork.OptionNamespace(kerneltest.NewNamespace(t))
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("c", namespace, libnetwork.OptionDNS("192.0.2.53")))
	fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("web")).Join(sb))
	fixture.OK(t, sb.Refresh(namespace, libnetwork.OptionDNS("192.0.2.54"), libnetwork.OptionParentUpdate("parent", "child", "")))
	asked := fixture.Must[libnetwork.Resolution](t)(c.(libnetwork.Inspector).Resolve(sb.ID(), "example.com")).Servers
	if len(asked) != 1 || !strings.Contains(asked[0].String(), "192.0.2.54") {
		t.Errorf("after Refresh the container's questions go to %v, want 192.0.2.54", asked)
	}
	if text := fixture.Must[[]byte](t)(os.ReadFile(parentHosts)); !strings.Contains(string(text), "child") {
		t.Errorf("after Refresh the hosts file of the parent does not name the child:\n%s", text)
	}
	fixture.OK(t, sb.Delete())
	fixture.OK(t, parent.Delete())
}

// A Refresh that fails leaves everything as it was: the settings, and the port that is still
// published.
func TestRefreshFails(t *testing.T) {
	s := fixture.NewScratch(t)
	c := s.Open(t)
	n := fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "web", ""))
	port := func(number uint16) libnetwork.SandboxOption {
		return libnetwork.OptionPortMapping([]types.PortBinding{fixture.TCP(80, number)})
	}
	hosts := filepath.Join(t.TempDir(), "hosts")
	sb := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("c", port(8080), libnetwork.OptionHostname("one"), libnetwork.OptionHostsPath(hosts)))
	fixture.OK(t, fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("web")).Join(sb))
	before := fixture.Must[[]byte](t)(os.ReadFile(hosts))
	regular := filepath.Join(s.Data, "file")
	fixture.OK(t, os.WriteFile(regular, nil, 0o600))
	if err := sb.Refresh(port(9090), libnetwork.OptionHostname("two"), libnetwork.OptionHostsPath(filepath.Join(regular, "hosts"))); err == nil {
		t.Fatal("Refresh takes a hosts file below a regular file")
	}
	rec := c.(libnetwork.Inspector).Records()
	if got := rec.Sandboxes[0]; got.Hostname != "one" || got.PortBindings[0].HostPort != 8080 || rec.Endpoints[0].Published[0].HostPort != 8080 {
		t.Errorf("after a Refresh that failed: %+v, published %+v", got, rec.Endpoints[0].Published)
	}
	if after := fixture.Must[[]byte](t)(os.ReadFile(hosts)); string(after) != string(before) {
		t.Errorf("the hosts file was\n%s\nand is\n%s", before, after)
	}
	other := fixture.Must[libnetwork.Sandbox](t)(c.NewSandbox("other", port(8080)))
	second := fixture.Must[libnetwork.Endpoint](t)(n.CreateEndpoint("second"))
	if err := second.Join(other); err == nil || !strings.Contains(err.Error(), "8080") {
		t.Errorf("another container publishes the same port: %v", err)
	}
	fixture.OK(t, second.Delete(true))
	fixture.OK(t, other.Delete())
	fixture.OK(t, sb.Delete())
}
