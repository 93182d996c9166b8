package runtimes

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os/exec"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

// bootingHost has a Docker whose API says nothing. A container on a bridge of Docker's gets port 8080 through a proxy, and
// 8081 through DNAT.
type bootingHost struct {
	*dockerHost
	container, client string
}

func newBootingHost(t *testing.T) bootingHost {
	h := bootingHost{newDockerHost(t), kerneltest.NewNamespace(t), kerneltest.NewNamespace(t)}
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

// report records that a container has run, with the given uplink. Its namespace does not exist, so it counts as dead.
func (h bootingHost) report(name string, uplink cnm.Uplink) {
	ok(h.t, h.EditContainer(h.t.Context(), h.View().Sandboxes()[0], func(sb *cnm.Sandbox, _ []*cnm.Endpoint) {
		sb.Runtime.ID, sb.Runtime.Uplink = name, uplink
	}))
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

func heldPorts() []cnm.PortBinding {
	return []cnm.PortBinding{{Protocol: 6, Port: 80, PortEnd: 81, HostIP: netip.IPv4Unspecified(), HostPort: 8080, Held: true}}
}

func wantAgain(t *testing.T, err error) {
	t.Helper()
	if !errors.Is(err, errAgain) {
		t.Errorf("storing an outdated report returns %v, want another inspection", err)
	}
}

// handOver simulates Docker revoking the two ports that dnet publishes. It returns the sandbox as it was before.
func (h bootingHost) handOver(stopping bool) *cnm.Sandbox {
	h.stop()
	h.join("db")
	ok(h.t, h.EditContainer(h.t.Context(), h.View().Sandboxes()[0], func(sb *cnm.Sandbox, _ []*cnm.Endpoint) {
		sb.Runtime.ID, sb.Runtime.Stopping = "db", stopping
		sb.PortBindings = heldPorts()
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
		"requested": func(h bootingHost) {
			h.stop()
			h.join("db", 8080, 8081)
		},
		"requested beside a port that Docker chooses": func(h bootingHost) { h.join("db", 0, 8080, 8081) },
		"left by a dead container": func(h bootingHost) {
			h.stop()
			h.join("dead", 8080, 8081)
			h.report("dead", cnm.Uplink{})
			h.join("db", 8080, 8081)
			h.call(protocol.Leave, protocol.EndpointRequest{NetworkID: "n", EndpointID: "dead"})
		},
		"at the address of a dead container": func(h bootingHost) {
			h.stop()
			h.join("dead", 9000)
			h.report("dead", cnm.Uplink{IPv4: netip.MustParseAddr("10.99.1.2")})
			h.join("db", 8080, 8081)
		},
		"moved to another address without a call": func(h bootingHost) {
			h.stop()
			h.join("db", 8080, 8081)
			ok(h.t, h.sh(h.container, "ip address add 10.99.1.3/24 dev eth9"))
			ok(h.t, h.sh(h.HostNamespace(), "nft insert rule docker ports tcp dport 8081 dnat to 10.99.1.3:80"))
			h.wantReach(member{namespace: h.client}, member{address: "10.99.9.9:8081"}, true) // another program's VIP
		},
		"handed over while it stops": func(h bootingHost) { h.handOver(true) },
		"handed over before an older report": func(h bootingHost) {
			asked := h.handOver(false)
			f := follower{Options: Options{Engine: h.Engine}}
			wantAgain(h.t, f.storeDescription(h.t.Context(), asked, description{Runtime: asked.Runtime}))
		},
		"taken back and handed over again before an older report": func(h bootingHost) {
			h.handOver(false)
			asked := h.View().Sandboxes()[0]
			report := container{asked: time.Now()} // Docker answers while dnet has the ports
			ok(h.t, h.EditContainer(h.t.Context(), asked, func(sb *cnm.Sandbox, _ []*cnm.Endpoint) {
				sb.Runtime.Published = nil
				sb.PortBindings = heldPorts()
			}))
			h.call(protocol.RevokeConnectivity, db)

			f := follower{Options: Options{Engine: h.Engine}}
			wantAgain(h.t, f.storeDescription(h.t.Context(), asked, description{Runtime: cnm.Runtime{ID: "db"}, report: report}))
		},
		"handed over while an older report is queued": func(h bootingHost) {
			var queued container
			const report = `{"Id": "db", "State": {"Running": true}, "NetworkSettings": {"Networks": {"n": {"EndpointID": "db"}}}}`
			ok(h.t, json.Unmarshal([]byte(report), &queued))
			h.handOver(false)

			f := newFollower(Options{Engine: h.Engine, Log: slog.New(slog.DiscardHandler)})
			if err := f.describe(h.t.Context(), &f.docker, h.View().Sandboxes()[0], &queued); err == nil {
				h.t.Error("the report was stored, although Docker cannot be asked for a newer one")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			h := newBootingHost(t)
			start(h)
			h.wantOpen(false)
			h.call(protocol.Leave, db)
			h.wantOpen(true)
		})
	}
}

// A closed container's ports stay closed without any endpoint, and are free again once the container has ended.
func TestClosedContainerKeepsItsPortsClosed(t *testing.T) {
	h := newBootingHost(t)
	h.stop()
	h.join("db", 8080, 8081)
	sb := h.View().Sandboxes()[0]
	ok(t, h.EditContainer(t.Context(), sb, func(sb *cnm.Sandbox, _ []*cnm.Endpoint) {
		sb.Closed.Ingress = true
		sb.Runtime.Uplink.BridgePort = "port1"
	}))

	db := protocol.EndpointRequest{NetworkID: "n", EndpointID: "db"}
	h.call(protocol.Leave, db)
	h.call(protocol.DeleteEndpoint, db)
	h.wantOpen(false)

	for _, confirmed := range []bool{false, true} { // the container's veth pair exists, so only Docker's word counts
		removed, err := h.plugin.RemoveEnded(t.Context(), h.View().Sandbox(sb.ID), confirmed)
		if removed != confirmed || err != nil {
			t.Fatalf("with the end confirmed: %t, the sandbox is removed: %t, %v", confirmed, removed, err)
		}
		h.wantOpen(confirmed)
	}
}

func TestFailedStartTakesNoPort(t *testing.T) {
	h := newBootingHost(t)
	h.stop()
	h.join("unpublished")
	h.wantOpen(true)
	h.join("db", 8080, 8081)
	h.join("rival", 8080, 8081)
	h.call(protocol.Leave, protocol.EndpointRequest{NetworkID: "n", EndpointID: "rival"})
	h.wantOpen(false)
}

// docker-proxy has accepted a client before the policy filter was installed, and is connecting to the container. That handshake must be
// aborted, or a retransmitted SYN would get through once the container runs.
func TestEarlyClientOfTheProxyIsCut(t *testing.T) {
	h := newBootingHost(t)
	inHost := func(script string) error { return h.sh(h.HostNamespace(), script) }
	ok(t, h.sh(h.container, "ip link set eth9 arp off"))
	ok(t, inHost("sysctl -q net.ipv4.neigh.br-own.mcast_solicit=1000"))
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
	h.join("db", 8080)
	ok(t, h.sh(h.container, "ip link set eth9 arp on"))
	if <-result == nil {
		t.Error("the proxy has reached the container")
	}
}

// Ports that dnet publishes must not stay listed as Docker's. The filter for docker-proxy would otherwise block clients on the host until
// Docker's API answers.
func TestPortsThatDnetPublishesAreNotDockers(t *testing.T) {
	h := newBootingHost(t)
	h.stop()
	join := h.prepare("db", 9000, 9001)
	h.call(protocol.Join, join)
	if len(h.View().Sandboxes()[0].Runtime.Published) == 0 {
		t.Fatal("the requested ports are not covered")
	}
	h.call(protocol.ProgramConnectivity, protocol.ConnectivityRequest{NetworkID: "n", EndpointID: "db", Options: join.Options})
	if left := h.View().Sandboxes()[0].Runtime.Published; len(left) > 0 {
		t.Errorf("these count as Docker's: %v", left)
	}
}
