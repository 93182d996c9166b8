package hosts_test

import (
	"errors"
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
)

// start starts a container with a label, and returns its address with a function that removes it.
func (h *host) start(network, name, app string) (_ netip.Prefix, remove func()) {
	h.t.Helper()
	sb, ep, err := h.Attach(h.t.Context(), engine.Sandbox{ContainerID: name}, engine.Endpoint{NetworkID: network, Name: name, Labels: map[string]string{"app": app}})
	if err != nil {
		h.t.Fatal(err)
	}
	return ep.IPv4, func() {
		h.t.Helper()
		if err := h.DeleteSandbox(h.t.Context(), sb); err != nil {
			h.t.Fatal(err)
		}
	}
}

func await(t testing.TB, what string, holds func() bool) {
	t.Helper()
	for range kerneltest.Poll(kerneltest.Limit) {
		if holds() {
			return
		}
	}
	t.Fatal("waited for", what)
}

// A released address goes to a container with other labels only when all hosts know of the release, also across a restart.
func TestReleasedAddressRests(t *testing.T) {
	hosts, network := newHosts(t, 3)
	here, stopped, third := hosts[0], hosts[1], hosts[2]
	stopped.start(network, "db", "db")
	was, remove := here.start(network, "friend", "friend")
	await(t, "all endpoints", func() bool { return len(here.Places(network)) == 1 && len(third.Places(network)) == 2 })
	// Those may be mere claims of names. An address is kept for the same labels only if they were published.
	await(t, "the published address", func() bool { return here.Shared.Holder(network, was.Addr()) != nil })
	stopped.Close()
	remove()
	is, remove := here.start(network, "friend", "stranger")
	if remove(); is == was {
		t.Errorf("a container of the same name with other labels has %s", is)
	}
	is, remove = here.start(network, "friend", "friend")
	if remove(); is != was {
		t.Errorf("the same container had %s and has %s", was, is)
	}
	here.Close()
	here.open()
	for _, h := range []*host{here, third} {
		if is, _ := h.start(network, "stranger"+h.ID(), "stranger"); is == was {
			t.Errorf("a stranger has %s", is)
		}
	}

	request := func() error {
		_, _, err := third.Attach(t.Context(), engine.Sandbox{ContainerID: "heir"}, engine.Endpoint{NetworkID: network, Name: "heir", IPv4: was})
		return err
	}
	if err := request(); !errors.Is(err, cnm.Exists) || !strings.Contains(err.Error(), "acknowledge its release") {
		t.Errorf("asked for the address while a daemon is stopped: %v", err)
	}
	stopped.open()
	await(t, "the address", func() bool { return request() == nil })
}

// A host keeps a network whose record it cannot read, and goes on following others.
func TestUnreadableNetworkIsKept(t *testing.T) {
	hosts, network := newHosts(t, 2)
	err := hosts[0].Shared.Store().Update(t.Context(), func(tx cnm.Tx) error {
		return tx.Put("global/network/"+network, []byte(`{"schema":999,"id":"`+network+`"}`))
	})
	if err != nil {
		t.Fatal(err)
	}
	later, err := hosts[0].CreateNetwork(t.Context(), engine.Network{Name: "later", Driver: "overlay", EnableIPv4: true, Internal: true})
	if err != nil {
		t.Fatal(err)
	}
	await(t, "a later network", func() bool { return hosts[1].View().Network(later.ID) != nil })
	if hosts[1].View().Network(network) == nil {
		t.Error("the network is deleted")
	}
}
