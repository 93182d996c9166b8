package engine_test

import (
	"context"
	"os/exec"
	"testing"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/portmap"
	"github.com/docker/libnetwork/test/fixture"
)

// A daemon reopens its engine when it joins or leaves a cluster, and keeps its userland proxies running meanwhile. The new
// engine must not take the proxy of a service's port for another program, and close the port.
func TestPublishedServiceOutlastsItsEngine(t *testing.T) {
	kerneltest.RequireRoot(t)
	lan := kerneltest.NewLan(t)
	fixture.OK(t, kerneltest.Do(lan.Host, exec.Command("ip", "route", "add", "default", "via", kerneltest.NeighborIPv4).Run)) // the proxy needs it
	config := engine.Config{DataDir: t.TempDir(), ExecRoot: t.TempDir(), HostNamespace: lan.Host, Proxies: new(portmap.Standby)}
	e := fixture.Must[*engine.Engine](t)(engine.Open(t.Context(), config))
	n := fixture.Must[*engine.Network](t)(e.EnsureNetwork(t.Context(), "shop"))
	backend := fixture.Must[*engine.Container](t)(e.AddContainer(t.Context(), "web1", engine.WithNetwork(n, engine.WithService("web"), engine.PublishService("8080:80"))))
	t.Cleanup(func() {
		defer e.Close()
		fixture.OK(t, e.DeleteSandbox(context.Background(), backend.Sandbox()))
	})
	kerneltest.Serve(t, backend.Namespace(), "web1", 80)
	ask := func(when string) {
		t.Helper()
		for namespace, address := range map[string]string{lan.Neighbor: kerneltest.HostIPv4, lan.Host: "127.0.0.1"} {
			if _, err := kerneltest.Ask(namespace, "tcp", address+":8080", kerneltest.Limit); err != nil {
				t.Errorf("%s, at %s: %v; %v", when, address, err, e.IngressTrouble())
			}
		}
	}
	fixture.OK(t, e.WaitIdle(t.Context()))
	ask("at first")
	defer config.Proxies.Hold()()
	e.Close()
	e = fixture.Must[*engine.Engine](t)(engine.Open(t.Context(), config))
	ask("with the new engine")
}
