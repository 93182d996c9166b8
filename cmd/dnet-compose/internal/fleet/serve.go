package fleet

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"syscall"
)

// Serve returns the path of a local Unix socket at which Docker's client reaches a host through its gate. The first
// call starts the proxy behind the socket, which runs until the host is closed.
func (s System) Serve(h *Host) (string, error) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.served != "" {
		return h.served, nil
	}

	path := filepath.Join(s.Scratch, fmt.Sprint(h.Index, ".sock"))
	listener, err := net.Listen("unix", path)
	if err != nil {
		return "", err
	}

	server := newDockerProxy(h.Name, h.Gate)
	ended := make(chan error)
	go func() { ended <- server.Serve(listener) }()

	h.served = path
	h.OnClose(func() {
		// The clients have exited, but the gate may still be taking back the withdrawal of a backend.
		ctx, cancel := context.WithTimeout(context.Background(), undoTime)
		defer cancel()

		if server.Shutdown(ctx) != nil {
			_ = server.Close()
		}
		<-ended //nolint:errcheck // it is http.ErrServerClosed
	})

	return path, nil
}

// newDockerProxy returns a reverse proxy that passes Docker API requests to a transport, including the two-way streams
// of attach and exec. Like Docker, it serves HTTP/1 and unencrypted HTTP/2. Its error messages begin with name.
func newDockerProxy(name string, transport http.RoundTripper) *http.Server {
	quiet := log.New(io.Discard, "", 0)
	proxy := &httputil.ReverseProxy{
		Transport:     transport,
		FlushInterval: -1, // flush after each write
		ErrorLog:      quiet,
		Rewrite: func(r *httputil.ProxyRequest) {
			in := r.In.URL
			r.Out.URL = &url.URL{
				Scheme:   "http",
				Host:     "docker",
				Path:     in.Path,
				RawPath:  in.RawPath,
				RawQuery: in.RawQuery,
			}

			// ReverseProxy hides the body's Close. A stream that Docker has ended would then wait for the client's next message.
			if r.In.ProtoMajor == 2 && r.Out.Body != nil {
				r.Out.Body = r.In.Body
			}
		},
		ModifyResponse: func(reply *http.Response) error {
			if conn, ok := reply.Body.(halfCloser); ok && reply.StatusCode == http.StatusSwitchingProtocols {
				reply.Body = attachment{conn}
			}
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			http.Error(w, name+": "+err.Error(), http.StatusBadGateway)
		},
	}

	handler := func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).EnableFullDuplex() // a build reports while it receives; HTTP/1 supports that
		proxy.ServeHTTP(w, r)
	}

	server := &http.Server{ErrorLog: quiet, Handler: http.HandlerFunc(handler), Protocols: new(http.Protocols)}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)

	return server
}

type halfCloser interface {
	io.ReadWriteCloser
	CloseWrite() error
}

// attachment is the connection to a command in a container. It hides the errors that unread input causes, because the
// proxy closes both directions at the first error, and would lose the command's last output.
type attachment struct{ halfCloser }

// Write drops the input that the command no longer reads.
func (a attachment) Write(text []byte) (int, error) {
	_, _ = a.halfCloser.Write(text)

	return len(text), nil
}

// CloseWrite succeeds even if the command has ended.
func (a attachment) CloseWrite() error {
	_ = a.halfCloser.CloseWrite()

	return nil
}

// Read treats a reset as the end. A Unix socket reports one after the last output, if its peer has left input unread.
func (a attachment) Read(text []byte) (int, error) {
	n, err := a.halfCloser.Read(text)
	if errors.Is(err, syscall.ECONNRESET) {
		err = io.EOF
	}

	return n, err
}
