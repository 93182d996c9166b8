package runtimes

import (
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// lookUpShop asks a container's DNS server for the address of "shop". The result is empty if there is no answer.
func lookUpShop(t *testing.T, namespace string, limit time.Duration) (address string) {
	t.Helper()
	ok(t, kerneltest.Do(namespace, exec.Command("ip", "link", "set", "lo", "up").Run))
	_ = kerneltest.Do(namespace, func() error {
		client := dns.Client{Timeout: limit}
		reply, _, err := client.Exchange(new(dns.Msg).SetQuestion("shop.", dns.TypeA), "127.0.0.11:53")
		if err == nil {
			address = dns.RcodeToString[reply.Rcode]
			for _, record := range reply.Answer {
				address = dns.Field(record, 1)
			}
		}
		return err
	})
	return address
}

func (h *dockerHost) vip() netip.Addr {
	return cnm.DirectoryOf(h.View(), h.network.ID).Service("shop").Addresses[0]
}

func (h *dockerHost) hasVIPRule(namespace string) bool {
	return kerneltest.Do(namespace, exec.Command("nft", "list table inet libnetwork-services").Run) == nil
}

func TestVIPsWorkFromTheJoin(t *testing.T) {
	h := newDockerHost(t)
	h.run("www")
	h.awaitReady(1)
	h.stop() // from now on, Docker reports nothing

	_, namespace, _ := h.run("client")
	if !h.hasVIPRule(namespace) {
		t.Error("the container has no VIP rules after its join")
	}
	for _, sb := range h.View().Sandboxes() {
		if got := h.Naming.Resolve(sb.ID, "shop").Addresses; len(got) != 1 || got[0] != h.vip() {
			t.Errorf("%s resolves the service to %v, want %s", sb.Called(), got, h.vip())
		}
	}
}

// Before version 28, Docker creates the namespace after the join.
func TestVIPsInALateNamespace(t *testing.T) {
	h := newDockerHost(t)
	h.run("www")
	h.awaitReady(1)
	h.stop()

	key := filepath.Join(t.TempDir(), "late")
	h.call(protocol.CreateEndpoint, protocol.CreateEndpointRequest{NetworkID: "n", EndpointID: "late"})
	h.call(protocol.Join, protocol.JoinRequest{NetworkID: "n", EndpointID: "late", SandboxKey: key})
	kerneltest.WaitIdle(t, h)

	namespace := kerneltest.NewNamespace(t)
	ok(t, os.Symlink(namespace, key))
	for _, sb := range h.View().Sandboxes() {
		ok(t, h.EditContainer(t.Context(), sb, func(sb *engine.Sandbox, _ []*engine.Endpoint) {
			sb.Runtime.Namespace = sb.NamespacePath()
		}))
	}
	if !h.hasVIPRule(namespace) {
		t.Error("the container has no VIP rules after Docker's report")
	}
}

func TestFirstQueryWaitsForTheRecords(t *testing.T) {
	h := newDockerHost(t)
	h.stop()
	key, namespace, _ := h.run("www")
	h.Naming.SetDockerNetworks(cnm.DockerNetworks{
		Order:   map[string][]cnm.DockerEndpoint{key: {{Network: "app", ID: "www"}}},
		Members: map[string]cnm.Names{"app": nil},
	})
	ok(t, h.EditContainer(t.Context(), h.View().Sandboxes()[0], func(sb *engine.Sandbox, members []*engine.Endpoint) {
		sb.Runtime.Labels = map[string]string{labelService: "shop"}
		members[0].AddNames("shop")
		delete(members[0].Labels, cnm.LabelRuntimeLabels)
	}))

	if got := lookUpShop(t, namespace, 100*time.Millisecond); got != "" {
		t.Errorf("before the service exists, its name resolves to %s", got)
	}

	// A backend that does not listen yet would get its own address.
	var listener net.Listener
	ok(t, kerneltest.Do(namespace, func() (err error) {
		listener, err = net.Listen("tcp", ":80")
		return err
	}))
	t.Cleanup(func() { ok(t, listener.Close()) })

	h.restart(h.socket)
	h.awaitReady(1)
	if got := lookUpShop(t, namespace, kerneltest.Limit); got != h.vip().String() {
		t.Errorf("the service resolves to %q, want %s", got, h.vip())
	}
}
