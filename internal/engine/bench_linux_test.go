package engine_test

import (
	"fmt"
	"testing"

	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// BenchmarkAttach attaches containers in one commit each, as the daemon does.
func BenchmarkAttach(b *testing.B) {
	kerneltest.RequireRoot(b)
	ctx := b.Context()
	opened, err := engine.Open(ctx, engine.Config{DataDir: b.TempDir(), ExecRoot: b.TempDir(), HostNamespace: kerneltest.NewNamespace(b)})
	if err != nil {
		b.Fatal(err)
	}
	e := opened
	defer e.Close()
	n, err := e.CreateNetwork(ctx, engine.Network{Name: "web", Driver: "bridge", EnableIPv4: true})
	if err != nil {
		b.Fatal(err)
	}
	i := 0
	for b.Loop() {
		i++
		sb, _, err := e.Attach(ctx, engine.Sandbox{ContainerID: fmt.Sprint("c", i)}, engine.Endpoint{NetworkID: n.ID})
		if err != nil {
			b.Fatal(err)
		}
		b.StopTimer()
		if err := e.DeleteSandbox(ctx, sb); err != nil {
			b.Fatal(err)
		}
		b.StartTimer()
	}
	if err := e.DeleteNetwork(ctx, n); err != nil {
		b.Fatal(err)
	}
}
