package fleet

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// deafCommand is the connection to a command that reads no input. It prints its output after the input has ended.
type deafCommand struct {
	output   io.Reader
	ended    chan struct{}
	endInput func()
}

func (c deafCommand) RoundTrip(r *http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: http.StatusSwitchingProtocols, ProtoMajor: 1, ProtoMinor: 1, Header: r.Header, Body: c}, nil
}

func (deafCommand) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

func (c deafCommand) Read(text []byte) (int, error) {
	<-c.ended
	return c.output.Read(text)
}

func (c deafCommand) CloseWrite() error {
	c.endInput()
	return io.ErrClosedPipe
}

func (deafCommand) Close() error { return nil }

func TestUnreadInputLosesNoOutput(t *testing.T) {
	command := deafCommand{output: strings.NewReader("error in line 1"), ended: make(chan struct{})}
	command.endInput = sync.OnceFunc(func() { close(command.ended) })
	server := httptest.NewServer(newDockerProxy("host", command).Handler)
	defer server.Close()
	defer command.endInput()

	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, server.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"tcp"}}
	reply, err := server.Client().Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer reply.Body.Close() //nolint:errcheck // read only

	conn := reply.Body.(halfCloser)
	if _, err := conn.Write(make([]byte, 1<<20)); err != nil {
		t.Fatal(err)
	}
	if err := conn.CloseWrite(); err != nil {
		t.Fatal(err)
	}
	if output, err := io.ReadAll(conn); string(output) != "error in line 1" || err != nil {
		t.Errorf("the client gets %q, %v", output, err)
	}
}

// serveOnLoopback serves a handler until the test ends, and returns a dialer for it.
func serveOnLoopback(t *testing.T, server *http.Server) dialer {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go server.Serve(listener) //nolint:errcheck // it ends with Close
	t.Cleanup(func() { _ = server.Close() })

	return func(context.Context) (net.Conn, error) { return net.Dial("tcp", listener.Addr().String()) }
}

// dialThroughProxy returns a gRPC client that reaches a Docker through the proxy and the gate of its host.
func dialThroughProxy(t *testing.T, docker *http.Server) *grpc.ClientConn {
	f := &Fleet{withdrawer: &withdrawer{}}
	t.Cleanup(f.Close)
	h := f.newHost("h1")
	h.Link.Docker = serveOnLoopback(t, docker).newTransport(h)

	dial := serveOnLoopback(t, newDockerProxy(h.Name, h.Gate))
	conn, err := grpc.NewClient("passthrough:///docker", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return dial(ctx) }))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })

	return conn
}

// echoTwice is a two-way gRPC stream, as BuildKit's session is. It fails after two messages.
func echoTwice(_ any, stream grpc.ServerStream) error {
	for range 2 {
		var message wrapperspb.StringValue
		if err := stream.RecvMsg(&message); err != nil {
			return err
		}
		if err := stream.SendMsg(&message); err != nil {
			return err
		}
	}

	return status.Error(codes.FailedPrecondition, "the build has failed")
}

func TestProxyCarriesGRPC(t *testing.T) {
	docker := &http.Server{Handler: grpc.NewServer(grpc.UnknownServiceHandler(echoTwice)), Protocols: new(http.Protocols)}
	docker.Protocols.SetUnencryptedHTTP2(true)

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	twoWay := &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}
	stream, err := dialThroughProxy(t, docker).NewStream(ctx, twoWay, "/moby.buildkit.v1.Control/Session")
	if err != nil {
		t.Fatal(err)
	}

	var reply wrapperspb.StringValue
	for _, text := range []string{"short", strings.Repeat("long", 500_000)} {
		if err := errors.Join(stream.SendMsg(wrapperspb.String(text)), stream.RecvMsg(&reply)); err != nil || reply.GetValue() != text {
			t.Fatalf("%d bytes come back as %d: %v", len(text), len(reply.GetValue()), err)
		}
	}
	if err := stream.RecvMsg(&reply); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("the stream ends with %v", err)
	}
}

func TestGRPCIsUnavailableWithAnOlderDocker(t *testing.T) {
	conn := dialThroughProxy(t, &http.Server{Handler: http.NotFoundHandler()})

	err := conn.Invoke(t.Context(), "/grpc.health.v1.Health/Check", wrapperspb.String(""), &wrapperspb.StringValue{})
	if status.Code(err) != codes.Unavailable {
		t.Errorf("the call ends with %v", err)
	}
}
