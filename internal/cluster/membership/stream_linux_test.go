package membership_test

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cluster/membership"
)

// A stream needs a certificate of the cluster, and both hosts must name each other and the same ticket.
func TestStream(t *testing.T) {
	f, stranger := found(t), found(t)
	in, err := join(t, f.at, f.invite(t, time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	two := membership.In(t.TempDir()).Client()
	two.Streams = new(membership.Streams)
	if err := two.Create(in.Host, in.Credentials); err != nil {
		t.Fatal(err)
	}

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = two.ServeIdentity(t.Context(), listener, slog.New(slog.DiscardHandler)) })
	for _, key := range []membership.StreamKey{{Host: "one", Ticket: "right"}, {Host: "three", Ticket: "another host's"}} {
		running.Go(func() {
			if conn, err := two.Streams.Await(t.Context(), key); err == nil {
				_, _ = io.WriteString(conn, "layer")
				_ = conn.Close()
			}
		})
	}

	fetch := func(from founder, host, ticket string, limit time.Duration) (string, error) {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		defer cancel()

		conn, err := from.folder.Client().DialStream(ctx, netip.MustParseAddrPort(listener.Addr().String()), membership.StreamKey{Host: host, Ticket: ticket})
		if err != nil {
			return "", err
		}
		defer conn.Close() //nolint:errcheck // read only

		text, err := io.ReadAll(conn)
		return string(text), err
	}
	wantRefused := func(what string, from founder, host, ticket string) {
		t.Helper()
		if text, err := fetch(from, host, ticket, 100*time.Millisecond); err == nil {
			t.Errorf("%s gets %q", what, text)
		}
	}

	wantRefused("a host of another cluster", stranger, "two", "right")
	wantRefused("a wrong ticket", f, "two", "wrong")
	wantRefused("another host's ticket", f, "two", "another host's")
	wantRefused("a host that expects another at the address", f, "three", "right")
	if text, err := fetch(f, "two", "right", time.Minute); text != "layer" || err != nil {
		t.Errorf("the awaited host gets %q: %v", text, err)
	}
	wantRefused("a used ticket", f, "two", "right")
}
