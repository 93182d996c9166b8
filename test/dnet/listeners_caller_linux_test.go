package dnet

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/pion/logging"
	"github.com/pion/turn/v5"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cluster/membership/ca"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// caller sends requests to one listener with one credential. Each returns nil if it is served.
type caller struct {
	credential
	role               role
	t                  *testing.T
	namespace, address string
	// ctx ends with close, and closes the connections.
	ctx   context.Context
	close context.CancelFunc
	// connected is set once the listener has accepted a connection.
	connected atomic.Bool
}

func (l *listening) caller(t *testing.T, r role, port uint16) *caller {
	c := &caller{credential: l.credentials[r], role: r, t: t, namespace: l.client, address: hostPort("192.0.2.1", port)}
	switch port {
	case tokenPort:
		c.namespace, c.address = l.administrator.host, hostPort("127.0.0.1", port)
	case noPort:
		c.address = l.member.dockerAPI()
	case webPort:
		c.namespace, c.address = l.member.host, hostPort("127.0.0.1", port)
	}
	c.ctx, c.close = context.WithTimeout(t.Context(), kerneltest.Limit)
	return c
}

// errSilent means that a listener for UDP has not replied.
var errSilent = errors.New("no reply")

// unanswered reports whether a request has failed without a refusal: a closed port or a timeout says nothing about the credential.
func (c *caller) unanswered(err error) bool {
	return err != nil && (!c.connected.Load() || c.ctx.Err() != nil || errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, errSilent))
}

func (c *caller) dial(ctx context.Context, network, address string) (conn net.Conn, err error) {
	err = kerneltest.Do(c.namespace, func() error {
		conn, err = new(net.Dialer).DialContext(ctx, network, address)
		return err
	})
	if err == nil {
		c.connected.Store(true)
		context.AfterFunc(c.ctx, func() { _ = conn.Close() })
	}
	return conn, err
}

// presenting returns a TLS configuration that leaves every decision to the server. By default, Go would withhold a certificate
// whose issuer the server does not name.
func presenting(certificate tls.Certificate) *tls.Config {
	return &tls.Config{
		InsecureSkipVerify:   true, //nolint:gosec // see above
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &certificate, nil },
	}
}

// do sends an HTTP request, and returns the reply as an error unless its status is 200.
func (c *caller) do(config *tls.Config, method, url, body string) error {
	request, err := http.NewRequestWithContext(c.ctx, method, url, strings.NewReader(body))
	fixture.OK(c.t, err)
	if c.token != "" {
		request.Header.Set("Authorization", "Bearer "+c.token)
	}
	if method == http.MethodConnect {
		request.Host = hostPort("192.0.2.1", membership.StorePort)
	}
	reply, err := (&http.Transport{DialContext: c.dial, TLSClientConfig: config}).RoundTrip(request)
	if err != nil {
		return err
	}
	if reply.StatusCode == http.StatusOK {
		return reply.Body.Close()
	}
	text, err := io.ReadAll(reply.Body)
	return errors.Join(fmt.Errorf("%s: %s", reply.Status, strings.TrimSpace(string(text))), err, reply.Body.Close())
}

func (c *caller) https(certificate tls.Certificate, method, path, body string) error {
	return c.do(presenting(certificate), method, "https://"+c.address+path, body)
}

func (c *caller) askAPI() error { return c.https(c.api, http.MethodGet, "/networks", "") }

func (c *caller) askAPIWithToken() error {
	return c.do(nil, http.MethodGet, "http://"+c.address+"/networks", "")
}

func (c *caller) openPage() error {
	return c.do(nil, http.MethodGet, strings.TrimSuffix("http://"+c.address+"/"+c.page, "/")+"/", "")
}

// join sends the token without a certificate, as a new host does. It describes no host, so that a valid token changes nothing.
func (c *caller) join() error {
	err := c.https(tls.Certificate{}, http.MethodPost, "/join", fmt.Sprintf(`{"secret": %q}`, c.token))
	if err != nil && strings.Contains(err.Error(), "of the host: want") {
		return nil
	}
	return err
}

func (c *caller) renew() error {
	request, _, err := ca.Request()
	fixture.OK(c.t, err)
	body, err := json.Marshal(map[string][]byte{"request": request})
	fixture.OK(c.t, err)
	return c.https(c.cluster, http.MethodPost, "/renew", string(body))
}

func (c *caller) tunnel() error { return c.https(c.cluster, http.MethodConnect, "", "") }

// store returns a bare gRPC client, since etcd's own retries a refused handshake until its deadline.
func (c *caller) store() *grpc.ClientConn {
	dial := func(ctx context.Context, address string) (net.Conn, error) { return c.dial(ctx, "tcp", address) }
	conn, err := grpc.NewClient("passthrough:///"+c.address, grpc.WithContextDialer(dial), grpc.WithTransportCredentials(credentials.NewTLS(presenting(c.cluster))))
	fixture.OK(c.t, err)
	context.AfterFunc(c.ctx, func() { _ = conn.Close() })
	return conn
}

// The range of all records in etcd.
const firstKey, afterLastKey = "libnetwork/", "libnetwork0"

func (c *caller) readStore() error {
	_, err := pb.NewKVClient(c.store()).Range(c.ctx, &pb.RangeRequest{Key: []byte(firstKey), RangeEnd: []byte(afterLastKey)})
	return err
}

// readStoreByHTTP asks etcd's JSON gateway, which would call gRPC with the member's own certificate.
func (c *caller) readStoreByHTTP() error {
	return c.https(c.cluster, http.MethodPost, "/v3/kv/range", `{"key": "AA==", "range_end": "AA=="}`)
}

func (c *caller) writeStore() error {
	put := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(firstKey + "written"), Value: []byte("{}")}}}
	_, err := pb.NewKVClient(c.store()).Txn(c.ctx, &pb.TxnRequest{Success: []*pb.RequestOp{put}})
	return err
}

func (c *caller) snapshotStore() error {
	stream, err := pb.NewMaintenanceClient(c.store()).Snapshot(c.ctx, &pb.SnapshotRequest{})
	if err == nil {
		_, err = stream.Recv()
	}
	return err
}

func (c *caller) watchStore() error {
	_, err := c.openWatch()
	return err
}

// openWatch watches all records, and waits for etcd to confirm that.
func (c *caller) openWatch() (pb.Watch_WatchClient, error) {
	watch, err := pb.NewWatchClient(c.store()).Watch(c.ctx)
	if err != nil {
		return nil, err
	}
	create := &pb.WatchCreateRequest{Key: []byte(firstKey), RangeEnd: []byte(afterLastKey)}
	_ = watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: create}}) // Recv returns the reason
	_, err = watch.Recv()
	return watch, err
}

// bindingRequest is a STUN message that needs no password: type, length, magic cookie and transaction ID (RFC 8489, section 5).
const bindingRequest = "\x00\x01\x00\x00\x21\x12\xa4\x42" + "twelve bytes"

func (c *caller) askReport() error {
	plain, err := c.dial(c.ctx, "tcp", c.address)
	if err != nil {
		return err
	}
	config := presenting(c.cluster)
	config.NextProtos = []string{"dnet-report"}
	conn := tls.Client(plain, config)
	if _, err := io.WriteString(conn, "{}"); err != nil {
		return err
	}
	if reply, err := io.ReadAll(conn); !strings.Contains(string(reply), `"members"`) {
		return errors.Join(fmt.Errorf("the reply is %q", reply), err)
	}
	return nil
}

// dialRelay waits for a first reply, because a TLS 1.3 client learns only then that its certificate was refused.
func (c *caller) dialRelay() (net.PacketConn, error) {
	conn, err := c.dial(c.ctx, "tcp", c.address)
	if err != nil {
		return nil, err
	}
	messages := turn.NewSTUNConn(tls.Client(conn, presenting(c.cluster)))
	if _, err = messages.WriteTo([]byte(bindingRequest), nil); err == nil {
		_, _, err = messages.ReadFrom(make([]byte, 1500))
	}
	return messages, err
}

func (c *caller) connectToRelay() error {
	_, err := c.dialRelay()
	return err
}

func (c *caller) allocateWithTLS() error {
	conn, err := c.dialRelay()
	if err != nil {
		return err
	}
	return c.allocate(conn)
}

// datagrams is a connected UDP socket, which refuses WriteTo.
type datagrams struct{ *net.UDPConn }

func (d datagrams) WriteTo(data []byte, _ net.Addr) (int, error) { return d.Write(data) }

func (c *caller) allocateByUDP() error {
	conn, err := c.dial(c.ctx, "udp", c.address)
	if err != nil {
		return err
	}
	return c.allocate(datagrams{conn.(*net.UDPConn)})
}

func (c *caller) allocate(conn net.PacketConn) error {
	client, err := turn.NewClient(&turn.ClientConfig{
		TURNServerAddr: c.address, Conn: conn, Username: c.user, Password: c.password,
		LoggerFactory: &logging.DefaultLoggerFactory{Writer: io.Discard},
	})
	fixture.OK(c.t, err)
	defer client.Close()
	fixture.OK(c.t, client.Listen())
	allocation, err := client.Allocate()
	if err == nil {
		_ = allocation.Close() // the host itself replaces it anyway
	} else if !strings.Contains(err.Error(), "error response") {
		err = errors.Join(errSilent, err)
	}
	return err
}
