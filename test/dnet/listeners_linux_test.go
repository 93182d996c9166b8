package dnet

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/nat/relay"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// The ports that the test chooses for the optional listeners.
const apiPort, tokenPort, webPort = 2385, 2384, 2390

// noPort is the port number that this test uses for the Unix socket of the read-only Docker API.
const noPort = 0

// request is a row of the table: something to ask of a listener, and who gets it. All other credentials are refused.
type request struct {
	name, protocol string
	port           uint16
	send           func(*caller) error
	served         []role
}

func requests() []request {
	administrators := []role{ofAdministrator, ofMember}
	hosts := []role{ofWorker, ofAdministrator, ofMember}
	// Certificates are not revoked. What a removed host reaches with its own then asks whether the host is still in the cluster.
	certified := []role{ofRemoved, ofWorker, ofAdministrator, ofMember}
	// A reverted member does not know the hosts that have joined since its snapshot. So these requests must be answered for
	// any host that has ever been an administrator.
	everAdministrators := []role{ofRemoved, ofAdministrator, ofMember}
	return []request{
		{"API with TLS", "tcp", apiPort, (*caller).askAPI, []role{ofOperator}},
		{"API with a token", "tcp", tokenPort, (*caller).askAPIWithToken, []role{ofOperator}},
		{"web page", "tcp", webPort, (*caller).openPage, []role{ofOperator}},
		{"Docker API: list", "unix", noPort, onDockerAPI(http.MethodGet, "/containers/json"), []role{ofOperator}},
		{"Docker API: create", "unix", noPort, onDockerAPI(http.MethodPost, "/containers/create"), nil},
		{"join", "tcp", membership.JoinPort, (*caller).join, hosts},
		// A wrong clock must not lock a host out, so its key counts here and the date does not.
		{"join: renew a certificate", "tcp", membership.JoinPort, (*caller).renew, append([]role{expired}, hosts...)},
		// The cluster has only one etcd member, so other administrator hosts may fetch the CA key for their standby backups.
		{"join: get the CA key", "tcp", membership.JoinPort, posting("/key"), administrators},
		{"join: look for a clone", "tcp", membership.JoinPort, posting("/probe"), hosts},
		{"join: tell the generation", "tcp", membership.JoinPort, posting("/standing"), everAdministrators},
		{"join: tunnel to etcd", "tcp", membership.JoinPort, (*caller).tunnel, certified},
		{"store: read", "tcp", membership.StorePort, (*caller).readStore, hosts},
		{"store: watch", "tcp", membership.StorePort, (*caller).watchStore, hosts},
		{"store: write", "tcp", membership.StorePort, (*caller).writeStore, administrators},
		{"store: snapshot", "tcp", membership.StorePort, (*caller).snapshotStore, administrators},
		{"store: read by HTTP", "tcp", membership.StorePort, (*caller).readStoreByHTTP, nil},
		{"store: metrics", "tcp", membership.StorePort, getting("/metrics"), administrators},
		{"store: variables", "tcp", membership.StorePort, getting("/debug/vars"), administrators},
		{"store: metrics by POST", "tcp", membership.StorePort, posting("/metrics"), administrators},
		{"store: health", "tcp", membership.StorePort, getting("/health"), administrators},
		{"store: a readiness check", "tcp", membership.StorePort, getting("/readyz/linearizable_read"), administrators},
		{"store: a liveness check", "tcp", membership.StorePort, getting("/livez/serializable_read"), administrators},
		{"etcd peer", "tcp", membership.PeerPort, getting("/members"), []role{ofMember}},
		{"etcd peer: report", "tcp", membership.PeerPort, (*caller).askReport, everAdministrators},
		{"relay: connect with TLS", "tcp", relay.Port, (*caller).connectToRelay, certified},
		{"relay: allocate with TLS", "tcp", relay.Port, (*caller).allocateWithTLS, hosts},
		{"relay: allocate by UDP", "udp", relay.Port, (*caller).allocateByUDP, hosts},
	}
}

// listening is a cluster whose first host, the only etcd member, has every listener open.
type listening struct {
	member, worker, administrator *machine
	// client is the namespace of another machine on their segment.
	client      string
	credentials map[role]credential
	// expiry is when the token of the column "expired" has expired.
	expiry time.Time
}

// TestListeners sends each request of the table with each credential, to real daemons. The same cluster has a floating address,
// which must not lead to the listeners, and a host that is removed while it runs.
func TestListeners(t *testing.T) {
	beside(t, 3)
	l := newListening(t)
	l.publishFloating()
	time.Sleep(time.Until(l.expiry))
	t.Run("ports", l.wantPortsInTable)
	for _, r := range []role{noCredential, selfSigned, ofOtherCluster, expired, ofWorker, ofAdministrator, ofOperator} {
		t.Run(string(r), func(t *testing.T) { l.wantTable(t, r) })
	}
	t.Run("standby backup", func(t *testing.T) {
		l.administrator.awaitOutput("Hosts:", "cluster", "restore", "--dry-run", string(l.administrator.membership().Standby()))
		if !l.worker.membership().Standby().Written().IsZero() {
			t.Error("the worker has a standby backup")
		}
	})
	t.Run("floating address", l.wantListenersHidden)
	t.Run("open watch", l.wantWatchToEndAtRemoval)
	t.Run(string(ofRemoved), func(t *testing.T) { l.wantTable(t, ofRemoved) })
	t.Run(string(ofMember), func(t *testing.T) { l.wantTable(t, ofMember) }) // last, to show that the listeners were open throughout
}

func newListening(t *testing.T) *listening {
	sites := newSites(t, publicSite, homeSite, publicSite) // a host behind NAT makes the first one open its relay
	l := &listening{member: sites[0].machine, worker: sites[1].machine, administrator: sites[2].machine}
	m := l.member
	l.client = outside(t, m)
	// These spare timeouts: for the join server's call to the worker's private address, and for a leave after its router is gone.
	run(t, m.host, "ip", "route", "add", "unreachable", "192.168.1.0/24")
	t.Cleanup(func() { _, _ = l.worker.try("cluster", "leave", "--force") })
	api := newAPIAuthority(t, m.folder)
	m.settings += dockerAPISetting
	fixture.OK(t, os.Chmod(m.folder, 0o755)) //nolint:gosec // the socket must protect itself
	l.restartWith(m, append(api.flags, "-H", fmt.Sprint("tcp://0.0.0.0:", apiPort))...)
	token := filepath.Join(l.administrator.folder, "token")
	fixture.OK(t, os.WriteFile(token, []byte(apiToken), 0o600))
	l.restartWith(l.administrator, "--token-file", token, "-H", fmt.Sprint("tcp://127.0.0.1:", tokenPort))

	line := joinLine(t, m.dnet("cluster", "init"))
	l.administrator.dnet(line...)
	m.dnet("cluster", "token", "--revoke")
	l.worker.dnet(joinLine(t, m.dnet("cluster", "token", "--role", "worker"))...)
	m.dnet("network", "create", "--driver", "overlay", "app")
	l.credentials = l.collectCredentials(t, api, line)
	for _, r := range []role{ofWorker, ofAdministrator} {
		m.await("the relay", func() error { return l.caller(t, r, relay.Port).allocateByUDP() }, m.daemon.log)
	}
	return l
}

func (l *listening) restartWith(m *machine, arguments ...string) {
	m.stop(syscall.SIGTERM)
	m.arguments = slices.Concat(m.arguments, arguments, []string{"-H", "unix://" + m.socket})
	m.start()
}

// startWeb runs "dnet web" on the member, and returns the secret in the page's URL.
func (l *listening) startWeb(t *testing.T) (secret string) {
	m := l.member
	address := fmt.Sprint("127.0.0.1:", webPort)
	web := m.scratch.Start(t, "web", m.scratch.CLI(program(t), "web", "--listen", address))
	m.await("the page's URL", func() error {
		_, rest, _ := strings.Cut(web.Log.String(), address+"/")
		var complete bool
		if secret, _, complete = strings.Cut(rest, "/\n"); !complete {
			return errors.New("it is not printed")
		}
		return nil
	}, web.Log)
	return secret
}

// wantTable checks one column of the table.
func (l *listening) wantTable(t *testing.T, r role) {
	for _, row := range requests() {
		c := l.caller(t, r, row.port)
		err := row.send(c)
		switch want := slices.Contains(row.served, r); {
		case c.unanswered(err):
			t.Errorf("%s: neither served nor refused: %v", row.name, err)
		case want && err != nil:
			t.Errorf("%s: is refused: %v", row.name, err)
		case !want && err == nil:
			t.Errorf("%s: is served", row.name)
		default:
			t.Logf("%s: %v", row.name, err)
		}
		c.close()
	}
}

// publishFloating gives the member a floating address, and a backend behind it.
func (l *listening) publishFloating() {
	m := l.member
	m.dnet("service", "create", "--floating", "--publish-on", "rack1", "-p", hostPort(floating4, 443)+":80", "web.app")
	m.connect("app", "backend", "--service", "web")
	kerneltest.Serve(m.t, m.dnet("sandbox", "key", "backend"), "backend", 80)
	m.answeredBy(l.client, hostPort(floating4, 443), "backend")
}

// wantListenersHidden checks that no listener answers at the floating address. The API is bound to all addresses.
func (l *listening) wantListenersHidden(t *testing.T) {
	c := l.caller(t, ofOperator, apiPort)
	fixture.OK(t, c.askAPI())
	for _, port := range []uint16{apiPort, membership.JoinPort, membership.StorePort, membership.PeerPort, relay.Port} {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		if _, err := c.dial(ctx, "tcp", hostPort(floating4, port)); err == nil {
			t.Errorf("port %d accepts connections at the floating address", port)
		}
		cancel()
	}
}

// wantWatchToEndAtRemoval removes the administrator's host while it runs, and has a watch open.
func (l *listening) wantWatchToEndAtRemoval(t *testing.T) {
	c := l.caller(t, ofAdministrator, membership.StorePort)
	watch, err := c.openWatch()
	fixture.OK(t, err)
	m := l.member
	m.dnet("cluster", "rm", "--force", "rack3")
	m.dnet("network", "create", "--driver", "overlay", "secret")
	for err == nil {
		var answer *pb.WatchResponse
		answer, err = watch.Recv()
		for _, event := range answer.GetEvents() {
			if strings.Contains(string(event.Kv.Key), "/secret") {
				t.Fatalf("the removed host learns of %s", event.Kv.Key)
			}
		}
	}
	if status.Code(err) != codes.PermissionDenied {
		t.Errorf("the watch ends with %v, want it to be denied", err)
	}
	l.administrator.refuse("was removed from the cluster", "cluster", "ls")
	m.await("the relay to learn of the removal", func() error {
		c := l.caller(t, ofRemoved, relay.Port)
		defer c.close()
		if c.allocateByUDP() == nil {
			return errors.New("it accepts the host's password")
		}
		return nil
	}, m.daemon.log)
}

// posting returns a request for a path that needs no arguments.
func posting(path string) func(*caller) error {
	return func(c *caller) error { return c.https(c.cluster, http.MethodPost, path, "{}") }
}

func getting(path string) func(*caller) error {
	return func(c *caller) error { return c.https(c.cluster, http.MethodGet, path, "") }
}
