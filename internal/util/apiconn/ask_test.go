package apiconn_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/apiconn"
)

// listen has each connection handled, and returns where.
func listen(t *testing.T, handle func(net.Conn)) apiconn.Place {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			connection, err := listener.Accept()
			if err != nil {
				return
			}
			handle(connection)
			_ = connection.Close() // the client may have gone
		}
	}()
	t.Cleanup(func() { _, _ = listener.Close(), <-done })
	place, err := apiconn.Parse("tcp://" + listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	return place
}

// TestAsk: a server of net/http understands it, and the answer is whole however long it is.
func TestAsk(t *testing.T) {
	long := strings.Repeat("x", 1<<20)
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if r.Method != "POST" || r.URL.String() != "/a%2Fb?c=d" || r.Header.Get("Accept") != "application/json" || string(body) != long || err != nil {
			t.Errorf("got %s %s with %d bytes: %v", r.Method, r.URL, len(body), err)
		}
		w.Header().Set("Content-Type", "text/plain")
		w.WriteHeader(http.StatusNotFound)
		_, _ = io.WriteString(w, "not here "+long)
	})}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error)
	go func() { done <- server.Serve(listener) }()
	defer func() { _, _ = server.Close(), <-done }()
	place, err := apiconn.Parse("tcp://" + listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	answer, err := place.Ask(t.Context(), "POST", "/a%2Fb?c=d", []byte(long))
	if err != nil || answer.Code != 404 || answer.Type != "text/plain" || string(answer.Text) != "not here "+long {
		t.Errorf("got %d %s with %d bytes: %v", answer.Code, answer.Type, len(answer.Text), err)
	}
	if reported := answer.Error(); reported.Kind != cnm.NotFound || !strings.HasPrefix(reported.Message, "not here") {
		t.Errorf("got kind %s", reported.Kind)
	}
}

// TestAskInVain: what is no answer is an error that says so.
func TestAskInVain(t *testing.T) {
	for text, says := range map[string]string{
		"":                                     "cannot reach the daemon",
		"hello\r\n":                            `the response "hello" is not HTTP`,
		"HTTP/1.0 200 O":                       "cannot reach the daemon",
		"HTTP/1.0 200 OK\r\nContent-Type: app": "the response is truncated",
		"HTTP/1.0 200 OK\r\nContent-Length: 3\r\n\r\n{}": "the response is truncated",
	} {
		place := listen(t, func(c net.Conn) {
			if _, err := http.ReadRequest(bufio.NewReader(c)); err != nil {
				t.Error(err)
			}
			_, _ = io.WriteString(c, text)
		})
		if _, err := place.Ask(t.Context(), "GET", "/", nil); !errors.Is(err, cnm.Unavailable) || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: got %v, want %q", text, err, says)
		}
	}
	release := make(chan struct{})
	place := listen(t, func(net.Conn) { <-release })
	defer close(release)
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if _, err := place.Ask(ctx, "GET", "/", nil); !errors.Is(err, cnm.Timeout) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v", err)
	}
}
