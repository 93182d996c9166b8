package swarm

import (
	"errors"
	"log/slog"
	"net/netip"
	"reflect"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/registry/providers"
)

func TestTaskOfTheRoutingMesh(t *testing.T) {
	log, fake := slog.New(slog.DiscardHandler), kerneltest.NewFake()
	c := core.New(fake, memory.New(), log)
	c.Use(New(Options{Core: c, Drivers: new(providers.Set), Log: log}))
	sb := &cnm.Sandbox{ID: "s", ContainerID: "task", Namespace: cnm.Namespace{Kind: cnm.Own, Path: "/ns"}}
	if err := fake.Namespaces().Create(t.Context(), "/ns"); err != nil {
		t.Fatal(err)
	}
	c.Learn(&cnm.Change{Networks: []cnm.Pair[cnm.Network]{{Is: &cnm.Network{ID: "n", Name: "ingress", Ingress: true}}}, Sandboxes: []cnm.Pair[cnm.Sandbox]{{Is: sb}}})
	join := func(task *cnm.Task) error {
		ep := &cnm.Endpoint{ID: "e", Name: "web", NetworkID: "n", IPv4: netip.MustParsePrefix("10.0.0.5/24"), Task: task}
		return c.Join(t.Context(), core.Attachment{Endpoint: ep, NewEndpoint: true, Sandbox: sb})
	}
	if err := join(nil); !errors.Is(err, cnm.Forbidden) {
		t.Errorf("a container that is no task joins the ingress network: %v", err)
	}
	if err := join(&cnm.Task{Ports: []cnm.TaskPort{{Protocol: uint8(netstate.TCP), Published: 8080, Target: 80}}}); err != nil {
		t.Fatal(err)
	}
	want := []netstate.Table{netstate.Mesh{Link: c.View().Endpoint("e").Interface, Ports: []netstate.MeshPort{
		{Protocol: netstate.TCP, Port: 8080, Targets: []netip.AddrPort{netip.MustParseAddrPort("10.0.0.5:80")}},
	}}}
	if got := fake.Tables("/ns"); !reflect.DeepEqual(got, want) {
		t.Errorf("when the join returns, the task has %+v, want %+v", got, want)
	}
}
