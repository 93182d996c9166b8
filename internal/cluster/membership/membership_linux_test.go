package membership_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/cluster/membership/lineage"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/memory"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/util/faketime"
)

// founder is a host that lets others in, and the place where it does.
type founder struct {
	door   *membership.JoinServer
	folder membership.Directory
	store  lasting
	at     string
}

func TestMain(m *testing.M) { kerneltest.Main(m) }

// addresses gives this machine those of all hosts of the tests, once.
var addresses = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("ip", "address", "add", "192.0.2.254/24", "dev", "lo").CombinedOutput()
})

// found makes a cluster of one host on the loopback, with something that answers where the store would.
func found(t *testing.T) founder {
	t.Helper()
	kerneltest.RequireRoot(t)
	if out, err := addresses(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	folder := membership.In(t.TempDir())
	a, err := ca.New()
	if err != nil {
		t.Fatal(err)
	}
	loopback := netip.MustParseAddr("127.0.0.1")
	var p membership.Credentials
	request, key, err := ca.Request()
	if err == nil {
		p.Key = key
		p.Certificate, err = a.Issue(request, ca.Host{ID: "one", Address: loopback})
	}
	if err == nil {
		p.Authority, p.AuthorityKey, err = a.PEM()
	}
	if err != nil {
		t.Fatal(err)
	}
	configuration, err := p.TLS()
	if err != nil {
		t.Fatal(err)
	}
	store, err := tls.Listen("tcp", "127.0.0.1:0", configuration)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	go func() {
		for conn, err := store.Accept(); err == nil; conn, err = store.Accept() {
			go func() { _, _ = io.Copy(io.Discard, conn) }()
		}
	}()
	h := membership.Host{ID: "one", Name: "host1", Address: loopback, Stores: []netip.AddrPort{netip.MustParseAddrPort(store.Addr().String())}, Member: true}
	if err := folder.Create(h, p); err != nil {
		t.Fatal(err)
	}
	records := lasting{memory.New()}
	if err := membership.Admit(t.Context(), records, p.Certificate, "host1", true); err != nil {
		t.Fatal(err)
	}
	return open(t, folder, records)
}

// lasting is a store that can be opened again and again.
type lasting struct{ *memory.Store }

func (lasting) Close() error { return nil }

func open(t *testing.T, folder membership.Directory, records lasting, prepare ...func(*membership.JoinServer)) founder {
	t.Helper()
	door, err := membership.NewJoinServer(folder.Client(), func() (cnm.Store, error) { return records, nil }, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	for _, change := range prepare {
		change(door)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- door.Serve(ctx, listener) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return founder{door, folder, records, listener.Addr().String()}
}

func (f founder) invite(t *testing.T, life time.Duration) ca.Token {
	t.Helper()
	token, _, err := f.door.Invite(life)
	if err != nil {
		t.Fatal(err)
	}
	return token
}

func join(t *testing.T, at string, token ca.Token) (*membership.Joined, error) {
	t.Helper()
	return membership.Join(t.Context(), membership.HostNetwork{}, membership.JoinOptions{At: at, Token: token, ID: "two", Name: "host2", Address: netip.MustParseAddr("192.0.2.2")})
}

func TestJoin(t *testing.T) {
	f := found(t)
	token := f.invite(t, time.Hour)
	for range 2 { // one token lets several hosts in
		in, err := join(t, f.at, token)
		if err != nil {
			t.Fatal(err)
		}
		if in.By != "host1" || in.Host.Member || in.Credentials.AuthorityKey != nil {
			t.Errorf("was let in with %+v", in)
		}
		folder := membership.In(t.TempDir())
		if err := folder.Create(in.Host, in.Credentials); err != nil {
			t.Fatal(err)
		}
		if _, err := membership.NewJoinServer(folder.Client(), nil, slog.Default()); !errors.Is(err, cnm.NotFound) {
			t.Errorf("a host without the authority's key lets hosts in: %v", err)
		}
	}
	// Tokens outlive the process, and are not in its files.
	text, err := os.ReadFile(filepath.Join(string(f.folder), "tokens.json"))
	if err != nil || strings.Contains(string(text), token.Secret.String()) {
		t.Errorf("the file with the tokens: %s, %v", text, err)
	}
	if _, err := join(t, open(t, f.folder, f.store).at, token); err != nil {
		t.Error(err)
	}
}

// A full cluster admits no new host, and still those that it has.
func TestFullCluster(t *testing.T) {
	f := found(t)
	token := f.invite(t, time.Hour)
	full := open(t, f.folder, f.store, func(d *membership.JoinServer) { d.MostHosts = func() int { return 1 } })
	_, err := join(t, full.at, token)
	hosts, listErr := membership.Admissions(t.Context(), f.store)
	if !errors.Is(err, cnm.Forbidden) || !strings.Contains(err.Error(), "its limit is 1") || !strings.Contains(err.Error(), "servicemask") || len(hosts) != 1 {
		t.Errorf("got %v, and the hosts %v: %v", err, hosts, listErr)
	}
	for _, at := range []string{f.at, full.at} { // the second time the cluster is past its limit
		if _, err := join(t, at, token); err != nil {
			t.Error(err)
		}
	}
}

// Hosts that are in the cluster renew their certificates, and those that keep the store can let others in.
func TestMembersAreServed(t *testing.T) {
	f := found(t)
	enter := func(address string) membership.Directory {
		t.Helper()
		in, err := membership.Join(t.Context(), membership.HostNetwork{}, membership.JoinOptions{
			At: f.at, Token: f.invite(t, time.Hour), ID: address, Name: "host", Address: netip.MustParseAddr(address),
		})
		if err != nil {
			t.Fatal(err)
		}
		folder := membership.In(t.TempDir())
		if err := folder.Create(in.Host, in.Credentials); err != nil {
			t.Fatal(err)
		}
		return folder
	}
	for _, folder := range []membership.Directory{f.folder, enter("192.0.2.2")} {
		before, err := os.ReadFile(folder.CertificateFile())
		if err != nil {
			t.Fatal(err)
		}
		if due, err := folder.Due(time.Now()); due || err != nil {
			t.Errorf("a new certificate is due: %v, %v", due, err)
		}
		if due, err := folder.Due(time.Now().Add(250 * 24 * time.Hour)); !due || err != nil {
			t.Errorf("an old certificate is not due: %v, %v", due, err)
		}
		if err := folder.Client().Renew(t.Context(), false); err != nil {
			t.Fatal(err)
		}
		after, err := os.ReadFile(folder.CertificateFile())
		if err != nil || string(after) == string(before) {
			t.Errorf("the certificate is the old one; %v", err)
		}
		if _, err := folder.TLS(); err != nil {
			t.Error(err)
		}
	}

	if err := enter("192.0.2.5").Client().SaveStandby(t.Context(), new(lineage.Dump)); err != nil {
		t.Errorf("the key for a standby backup: %v", err)
	}
	host, err := f.folder.Load()
	if err != nil {
		t.Fatal(err)
	}
	host.Stores = append(host.Stores, netip.AddrPortFrom(netip.MustParseAddr("192.0.2.3"), membership.StorePort))
	if err := f.folder.Update(*host); err != nil {
		t.Fatal(err)
	}
	keeper, other := enter("192.0.2.3"), enter("192.0.2.4")
	if err := keeper.Client().TakeKey(t.Context()); err != nil {
		t.Error(err)
	}
	if a, err := keeper.Authority(); err != nil || a.Fingerprint() != f.invite(t, time.Hour).Authority {
		t.Errorf("the key: %v", err)
	}
	if err := other.Client().TakeKey(t.Context()); !errors.Is(err, cnm.Forbidden) || !strings.Contains(err.Error(), "only etcd members get the CA key") {
		t.Errorf("the key for a host without the store: %v", err)
	}
}

func TestRefusals(t *testing.T) {
	f, other := found(t), found(t)
	expired := f.invite(t, time.Nanosecond)
	stranger := f.invite(t, time.Hour)
	stranger.Secret = other.invite(t, time.Hour).Secret
	revoked := f.invite(t, time.Hour)
	if err := f.door.Revoke(); err != nil {
		t.Fatal(err)
	}
	valid := f.invite(t, time.Hour)
	plain, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer plain.Close() //nolint:errcheck // it ends with the test
	go func() {
		for conn, err := plain.Accept(); err == nil; conn, err = plain.Accept() {
			_, _ = conn.Write([]byte("SSH-2.0-server\r\n"))
			_ = conn.Close()
		}
	}()
	closed, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = closed.Close()
	for _, c := range []struct {
		name, at string
		token    ca.Token
		kind     cnm.Kind
		says     string
	}{
		{"expired", f.at, expired, cnm.Forbidden, "not valid, or has expired"},
		{"revoked", f.at, revoked, cnm.Forbidden, "not valid, or has expired"},
		{"another secret", f.at, stranger, cnm.Forbidden, "not valid, or has expired"},
		{"another cluster", other.at, valid, cnm.Forbidden, "for another cluster"},
		{"another service", plain.Addr().String(), valid, cnm.Invalid, "does not accept join requests"},
		{"nobody", closed.Addr().String(), valid, cnm.Unavailable, "nothing listens on port"},
		{"no address", "192.0.2.1:http", valid, cnm.Invalid, "want a name or an address"},
	} {
		if _, err := join(t, c.at, c.token); !errors.Is(err, c.kind) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v; want %q", c.name, err, c.says)
		}
	}
	if _, err := join(t, f.at, valid); err != nil {
		t.Errorf("the door is closed after all of that: %v", err)
	}
	if _, _, err := f.door.Invite(365 * 24 * time.Hour); !errors.Is(err, cnm.Invalid) {
		t.Errorf("a token for a year: %v", err)
	}
}

// Clients that send garbage, or nothing, do not keep a host out.
func TestDoorIsFlooded(t *testing.T) {
	f := found(t)
	token := f.invite(t, time.Hour)
	var held []net.Conn
	for i := range 200 {
		conn, err := net.Dial("tcp", f.at)
		if err != nil {
			t.Fatal(err)
		}
		held = append(held, conn)
		if i%2 == 0 {
			garbage := make([]byte, 1000)
			_, _ = rand.Read(garbage)
			_, _ = conn.Write(garbage)
		}
	}
	// Inside of TLS, as whoever has seen a token's fingerprint can.
	for _, text := range []string{"POST /join HTTP/1.1\r\nHost: x\r\nContent-Length: 9999999\r\n\r\n{\"secret\":\"" + strings.Repeat("a", 1<<20), "GET / HTTP/1.1\r\n\r\n", "\x00\x01"} {
		conn, err := tls.Dial("tcp", f.at, ca.ClientTLS(token.Authority))
		if err != nil {
			continue // the flood has the place
		}
		_, _ = conn.Write([]byte(text))
		held = append(held, conn)
	}
	for _, conn := range held {
		defer conn.Close() //nolint:errcheck // they stay until the test ends
	}
	other := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}
	conn, err := other.Dial("tcp", f.at)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close() //nolint:errcheck // nothing is sent
	_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
	if err := tls.Client(conn, ca.ClientTLS(token.Authority)).Handshake(); err != nil {
		t.Errorf("another host is kept out: %v", err)
	}
}

// A host that is killed while it joins or leaves is in the cluster or is not, and can try again.
func TestFolderIsWholeOrAbsent(t *testing.T) {
	f := found(t)
	h, err := f.folder.Load()
	if err != nil {
		t.Fatal(err)
	}
	folder := membership.In(t.TempDir())
	for _, left := range []string{".new", ".old"} {
		if err := os.MkdirAll(string(folder)+left+"/store", 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := folder.Load(); !errors.Is(err, cnm.NotFound) {
		t.Errorf("half a folder is read: %v", err)
	}
	papers := membership.Credentials{Authority: []byte("a"), Certificate: []byte("b"), Key: []byte("c")}
	if err := folder.Create(*h, papers); err != nil {
		t.Fatal(err)
	}
	if err := folder.Create(*h, papers); !errors.Is(err, cnm.Exists) {
		t.Errorf("a second membership: %v", err)
	}
	if again, err := folder.Load(); err != nil || again.Name != h.Name || len(again.Stores) != 1 {
		t.Errorf("read back: %+v, %v", again, err)
	}
	if info, err := os.Stat(folder.KeyFile()); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the key: %v, %v", info, err)
	}
	if err := folder.Remove(); err != nil {
		t.Fatal(err)
	}
	if left, err := filepath.Glob(string(folder) + "*"); err != nil || left != nil {
		t.Errorf("left behind: %q, %v", left, err)
	}
}

// A host may not take the place of another one, and one that was removed is shut out until it joins again.
func TestOnePlaceForEachHost(t *testing.T) {
	f := found(t)
	ask := func(id, address string) (*membership.Joined, error) {
		return membership.Join(t.Context(), membership.HostNetwork{}, membership.JoinOptions{
			At: f.at, Token: f.invite(t, time.Hour), ID: id, Name: "host", Address: netip.MustParseAddr(address),
		})
	}
	in, err := ask("two", "192.0.2.2")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ id, address, says string }{
		{"two", "192.0.2.3", "same identity as this one"},
		{"three", "192.0.2.2", `host "host" has the address 192.0.2.2`},
		{"three", "198.51.100.1", "cannot be reached at the address that it names"},
	} {
		if _, err := ask(c.id, c.address); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("host %s at %s: %v; want %q", c.id, c.address, err, c.says)
		}
	}
	folder := membership.In(t.TempDir())
	if err := folder.Create(in.Host, in.Credentials); err != nil {
		t.Fatal(err)
	}
	if err := folder.Client().Renew(t.Context(), false); err != nil {
		t.Error(err)
	}
	if err := f.store.Update(t.Context(), func(tx cnm.Tx) error { return tx.Delete("global/admission/two") }); err != nil {
		t.Fatal(err)
	}
	if err := folder.Client().Renew(t.Context(), false); !errors.Is(err, cnm.Forbidden) || !strings.Contains(err.Error(), "was removed from the cluster") {
		t.Errorf("a host that was removed gets a certificate: %v", err)
	}
	if _, err := ask("two", "192.0.2.2"); err != nil {
		t.Errorf("a host that was removed joins again: %v", err)
	}
	if err := folder.Client().Renew(t.Context(), false); !errors.Is(err, cnm.Forbidden) {
		t.Errorf("the certificate of a host that has joined again is still good: %v", err)
	}
}

// What answers at an address is asked whether it is the host that names it.
func TestAddressOfAnother(t *testing.T) {
	f := found(t)
	for _, c := range []struct{ says, want string }{
		{"SSH-2.0-server", "another host answers there"},
		{"", "cannot be reached at the address that it names"},
	} {
		if c.says != "" {
			other, err := net.Listen("tcp", "192.0.2.7:2386")
			if err != nil {
				t.Fatal(err)
			}
			defer other.Close() //nolint:errcheck // it ends with the test
			go func() {
				conn, err := other.Accept()
				if err == nil {
					_, _ = io.WriteString(conn, c.says)
					_ = conn.Close()
				}
				_ = other.Close()
			}()
		}
		request, _, err := ca.Request()
		if err != nil {
			t.Fatal(err)
		}
		body, err := json.Marshal(map[string]any{
			"secret": f.invite(t, time.Hour).Secret.String(), "id": "liar", "name": "liar", "address": "192.0.2.7", "proof": "x", "request": request,
			"reads": cluster.Reads,
		})
		if err != nil {
			t.Fatal(err)
		}
		web := http.Client{Transport: &http.Transport{TLSClientConfig: ca.ClientTLS(f.invite(t, time.Hour).Authority), DisableKeepAlives: true}}
		answer, err := web.Post("https://"+f.at+"/join", "application/json", bytes.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(answer.Body)
		_ = answer.Body.Close()
		if err != nil || answer.StatusCode == http.StatusOK || !strings.Contains(string(text), c.want) {
			t.Errorf("a host that names another's address gets %s: %s, %v", answer.Status, text, err)
		}
	}
}

// Clocks of hosts may be hours apart. If it is a year, the host says so that cannot join for that.
func TestClocksApart(t *testing.T) {
	f := found(t)
	token := f.invite(t, time.Hour)
	now := time.Now()
	for i, c := range []struct {
		apart time.Duration
		says  string
	}{{time.Hour, ""}, {-time.Hour, ""}, {400 * 24 * time.Hour, "clock"}, {-400 * 24 * time.Hour, "clock"}} {
		faketime.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(now.Add(c.apart))) // in here that changes the clock, and takes no time
			address := netip.AddrFrom4([4]byte{192, 0, 2, byte(10 + i)})
			_, err := membership.Join(t.Context(), membership.HostNetwork{}, membership.JoinOptions{At: f.at, Token: token, ID: address.String(), Name: "host", Address: address})
			if (err == nil) != (c.says == "") || (err != nil && !strings.Contains(err.Error(), c.says)) {
				t.Errorf("a clock that is %s off: %v", c.apart, err)
			}
		})
	}
}
