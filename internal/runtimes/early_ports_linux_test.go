package runtimes

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// openNetworkStore keeps the file locked, as Docker does. bind stores a sandbox's host ports 8080 and 8081.
func openNetworkStore(t *testing.T, dataRoot string) (bind func(sandbox string)) {
	path := filepath.Join(dataRoot, networkStoreFile)
	ok(t, os.MkdirAll(filepath.Dir(path), 0o700))
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true})
	ok(t, err)
	t.Cleanup(func() { ok(t, errors.Join(db.Close(), os.Remove(path))) })
	return func(sandbox string) {
		const port = `{"Proto": 6, "IP": "10.99.1.2", "Port": 80, "HostIP": "0.0.0.0", "HostPort": %d}`
		ok(t, db.Update(func(tx *bbolt.Tx) error {
			b, err := tx.CreateBucketIfNotExists([]byte(networkStoreBucket))
			ok(t, err)
			return errors.Join(
				b.Put([]byte(endpointKeys+"own/e/"), fmt.Appendf(nil, `revision{"id": "e", "name": "rival", "sandbox": "%s0123"}`, sandbox)),
				b.Put([]byte(bridgeEndpointKeys+"e/"), fmt.Appendf(nil, `revision{"PortMapping": [`+port+`,`+port+`]}`, 8080, 8081)))
		}))
	}
}

// bootingHost has a Docker whose API says nothing. A container on a bridge of Docker's gets port 8080 through a proxy, and
// 8081 through DNAT.
type bootingHost struct {
	*dockerHost
	container, client string
	bind              func(sandbox string)
}

func newBootingHost(t *testing.T) bootingHost {
	h := bootingHost{newDockerHost(t), kerneltest.NewNamespace(t), kerneltest.NewNamespace(t), openNetworkStore(t, "/var/lib/docker")}
	h.api.replies.Store("/networks/n", "silent")
	ok(t, kerneltest.Do(h.HostNamespace(), exec.Command("sh", "-ec", `
		plug() {
			ip link add $1 up type bridge; ip address add 10.99.$2.1/24 dev $1
			ip link add port$2 up master $1 type veth peer name eth9 netns $3
			nsenter --net=$3 sh -ec "ip link set eth9 up; ip address add 10.99.$2.2/24 dev eth9; ip route add default via 10.99.$2.1"
		}
		plug br-own 1 $0; plug lan 2 $1
		sysctl -q net.ipv4.ip_forward=1
		nft 'table ip docker { chain ports { type nat hook prerouting priority -100; tcp dport 8081 dnat to 10.99.1.2:80; }; }'`, h.container, h.client).Run))
	kerneltest.Serve(t, h.container, "db", 80)
	kerneltest.Serve(t, h.HostNamespace(), "docker-proxy", 8080)
	return h
}

// prepare creates an endpoint. The request names a namespace that does not exist yet, as Docker's do before version 28.
func (h bootingHost) prepare(name string, hostPorts ...uint16) protocol.JoinRequest {
	var ports []protocol.PortBinding
	for _, port := range hostPorts {
		ports = append(ports, protocol.PortBinding{Proto: 6, Port: 80, HostPort: port, HostPortEnd: port})
	}
	h.call(protocol.CreateEndpoint, protocol.CreateEndpointRequest{NetworkID: "n", EndpointID: name})
	return protocol.JoinRequest{NetworkID: "n", EndpointID: name, SandboxKey: "/run/docker/netns/" + name, Options: map[string]any{protocol.LabelPorts: ports}}
}

func (h bootingHost) join(name string, hostPorts ...uint16) {
	h.call(protocol.Join, h.prepare(name, hostPorts...))
}

func (h bootingHost) sh(namespace, script string) error {
	return kerneltest.Do(namespace, exec.Command("sh", "-ec", script).Run)
}

func (h bootingHost) wantOpen(open bool) {
	h.t.Helper()
	for _, address := range []string{"10.99.2.1:8080", "10.99.2.1:8081"} {
		h.wantReach(member{namespace: h.client}, member{address: address}, open)
	}
}

// handOver has Docker take both ports from dnet. It returns the sandbox as it was before.
func (h bootingHost) handOver(stopping bool) *cnm.Sandbox {
	h.stop()
	h.bind("other")
	h.join("db")
	ok(h.t, h.EditContainer(h.t.Context(), h.View().Sandboxes()[0], func(sb *cnm.Sandbox, _ []*cnm.Endpoint) {
		sb.Runtime.ID, sb.Runtime.Stopping = "db", stopping
		sb.PortBindings = []cnm.PortBinding{{Protocol: 6, Port: 80, PortEnd: 81, HostIP: netip.IPv4Unspecified(), HostPort: 8080, Held: true}}
	}))
	before := h.View().Sandboxes()[0]
	h.call(protocol.RevokeConnectivity, protocol.EndpointRequest{NetworkID: "n", EndpointID: "db"})
	return before
}

func TestUnsettledPorts(t *testing.T) {
	ipv4, ipv6 := cnm.PortBinding{HostIP: netip.IPv4Unspecified()}, cnm.PortBinding{HostIP: netip.IPv6Unspecified()}
	for _, c := range []struct {
		request       string
		open          []cnm.PortBinding
		hasIPv6, want bool
	}{
		{`"HostPort": "80"`, []cnm.PortBinding{ipv4, ipv6}, true, false},
		{`"HostPort": "80-81"`, []cnm.PortBinding{ipv4, ipv6}, true, true},
		{`"HostPort": "80"`, nil, true, true},
		{`"HostPort": "80"`, []cnm.PortBinding{ipv6}, true, true},
		{`"HostPort": "80"`, []cnm.PortBinding{ipv4}, true, true},
		{`"HostPort": "80"`, []cnm.PortBinding{ipv4}, false, false},
		{`"HostPort": "80", "HostIp": "0.0.0.0"`, []cnm.PortBinding{ipv4}, true, false},
	} {
		var inspected container
		ok(t, json.Unmarshal([]byte(`{"HostConfig": {"PortBindings": {"80/tcp": [{`+c.request+`}]}}}`), &inspected))
		if got := inspected.unsettledPorts(c.open, func() bool { return c.hasIPv6 }); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

func TestPublishedPortIsClosedUntilDockerAnswers(t *testing.T) {
	db := protocol.EndpointRequest{NetworkID: "n", EndpointID: "db"}
	for name, start := range map[string]func(bootingHost){
		"bound before the join": func(h bootingHost) {
			h.stop()
			h.bind("db")
			h.join("db", 0)
		},
		"bound after the join, and left by a dead container": func(h bootingHost) {
			h.stop()
			h.bind("dead")
			h.join("dead", 0)
			h.join("db", 0)
			h.bind("db")
			h.call(protocol.EndpointInfo, db)
			h.call(protocol.Leave, protocol.EndpointRequest{NetworkID: "n", EndpointID: "dead"})
		},
		"moved to another address without a call": func(h bootingHost) {
			h.stop()
			h.bind("db")
			h.join("db", 0)
			ok(h.t, h.sh(h.container, "ip address add 10.99.1.3/24 dev eth9"))
			ok(h.t, h.sh(h.HostNamespace(), "nft insert rule docker ports tcp dport 8081 dnat to 10.99.1.3:80"))
			h.wantReach(member{namespace: h.client}, member{address: "10.99.9.9:8081"}, true) // another program's VIP
		},
		"bound while it runs": func(h bootingHost) {
			h.stop()
			h.bind("other")
			h.join("db", 0)
			ok(h.t, h.EditContainer(h.t.Context(), h.View().Sandboxes()[0], func(sb *cnm.Sandbox, _ []*cnm.Endpoint) { sb.Runtime.ID = "db" }))
			h.bind("db")
			h.call(protocol.EndpointInfo, db)
		},
		"handed over while it stops": func(h bootingHost) { h.handOver(true) },
		"handed over before an older report": func(h bootingHost) {
			asked := h.handOver(false)
			f := follower{Options: Options{Engine: h.Engine}}
			ok(h.t, f.record(h.t.Context(), asked, description{Runtime: asked.Runtime}))
		},
		"bound without another call": func(h bootingHost) {
			h.bind("other")
			h.join("db", 0)
			h.bind("db")
			await(h.t, "the ports", func() bool { return len(h.View().Sandboxes()[0].Runtime.Published) > 0 })
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newBootingHost(t)
			start(h)
			h.wantOpen(false)
			h.call(protocol.Leave, db)
			h.join("rival", 8080) // whose start fails, because the port is taken
			h.wantOpen(true)
		})
	}
}

// Until the first bind, the store lacks its bucket, as one in another format would.
func TestUnreadableStoreOpensNoPort(t *testing.T) {
	h := newBootingHost(t)
	h.stop()
	if reply := h.try(protocol.Join, h.prepare("chosen", 8080, 0)).Body.String(); !strings.Contains(reply, "on a fixed host port") || len(h.View().Sandboxes()) > 0 {
		t.Errorf("with a port that Docker chooses: %s, and %d sandboxes", reply, len(h.View().Sandboxes()))
	}
	h.join("unpublished")
	h.wantOpen(true)
	h.join("db", 8080, 8081)
	h.join("rival", 8080, 8081)
	h.call(protocol.Leave, protocol.EndpointRequest{NetworkID: "n", EndpointID: "rival"})
	h.wantOpen(false)
}

// The proxy connects for a client that came before the filter. It must fail, and not retransmit until the container runs.
func TestEarlyClientOfTheProxyIsCut(t *testing.T) {
	h := newBootingHost(t)
	inHost := func(script string) error { return h.sh(h.HostNamespace(), script) }
	ok(t, inHost("ip neighbour add 10.99.1.2 dev br-own lladdr 02:00:00:00:00:01"))
	result := make(chan error, 1)
	go func() {
		result <- kerneltest.Do(h.HostNamespace(), func() error {
			conn, err := net.DialTimeout("tcp", "10.99.1.2:80", kerneltest.Limit)
			if err != nil {
				return err
			}
			return conn.Close()
		})
	}()
	await(t, "the handshake", func() bool { return inHost("ss -Ht state syn-sent | grep -q .") == nil })
	h.bind("db")
	h.join("db", 0)
	ok(t, inHost("ip neighbour del 10.99.1.2 dev br-own"))
	if <-result == nil {
		t.Error("the proxy has reached the container")
	}
}

func TestNetworkStoreFiles(t *testing.T) {
	root := t.TempDir()
	openNetworkStore(t, filepath.Join(root, "100000.100000"))("db")
	if bound, err := readBoundPorts(networkStorePath(root), root, "db"); err != nil || len(bound.ports) != 2 {
		t.Errorf("with userns-remap: %v, %v", bound, err)
	}
	whole, err := os.ReadFile(networkStorePath(root))
	ok(t, err)
	head := 2 * os.Getpagesize()
	for name, text := range map[string][]byte{
		"empty": nil, "zeros": make([]byte, len(whole)), "cut short": whole[:head], "lost pages": append(whole[:head:head], make([]byte, len(whole))...),
	} {
		path := filepath.Join(root, name)
		ok(t, os.WriteFile(path, text, 0o600))
		if bound, err := readBoundPorts(path, root, "db"); err == nil {
			t.Errorf("%s: got %v", name, bound)
		}
	}
}
