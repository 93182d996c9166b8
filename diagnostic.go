package libnetwork

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"runtime/pprof"
	"strconv"
	"sync"
	"time"
)

// diagnostic is the HTTP server of NetworkController.StartDiagnostic.
type diagnostic struct {
	mu     sync.Mutex // guards server
	server *http.Server
}

// diagnosticPages is the response of GET /help.
const diagnosticPages = `/help        this list
/ready       OK
/records     networks, endpoints and sandboxes, as JSON
/statistics  what the controller has counted, as JSON
/stackdump   what each goroutine does
`

// diagnosticTime is the diagnostic server's timeout for reading a request, and also for writing a response.
const diagnosticTime = 30 * time.Second

// StartDiagnostic implements NetworkController. It starts the diagnostic HTTP server on 127.0.0.1:port, unless the
// server is already running.
func (c *controller) StartDiagnostic(port int) {
	d := &c.diagnostic
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.server != nil {
		return
	}
	address := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	listener, err := net.Listen("tcp", address)
	if err != nil {
		slog.Error("start the diagnostic server", "address", address, "error", err)
		return
	}
	server := &http.Server{Handler: c.diagnosticHandler(), ReadTimeout: diagnosticTime, WriteTimeout: diagnosticTime}
	d.server = server
	slog.Info("the diagnostic server listens", "address", listener.Addr())
	go func() { // runs until StopDiagnostic closes the server
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			slog.Error("diagnostic server", "error", err)
		}
	}()
}

// StopDiagnostic implements NetworkController. It closes the diagnostic HTTP server, if that is running.
func (c *controller) StopDiagnostic() {
	d := &c.diagnostic
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.server != nil {
		_ = d.server.Close() // can only fail for a connection that is already closed
		d.server = nil
	}
}

// IsDiagnosticEnabled implements NetworkController. It reports whether the diagnostic HTTP server is running.
func (c *controller) IsDiagnosticEnabled() bool {
	c.diagnostic.mu.Lock()
	defer c.diagnostic.mu.Unlock()
	return c.diagnostic.server != nil
}

func (c *controller) diagnosticHandler() http.Handler {
	text := func(answer string) func(io.Writer) error {
		return func(w io.Writer) error { _, err := io.WriteString(w, answer); return err }
	}
	data := func(value func() any) func(io.Writer) error {
		return func(w io.Writer) error {
			out := json.NewEncoder(w)
			out.SetIndent("", "  ")
			return out.Encode(value())
		}
	}
	pages := map[string]func(io.Writer) error{
		"/": text(diagnosticPages), "/help": text(diagnosticPages), "/ready": text("OK\n"),
		"/records":    data(func() any { return c.Records() }),
		"/statistics": data(func() any { return c.Statistics() }),
		"/stackdump":  func(w io.Writer) error { return pprof.Lookup("goroutine").WriteTo(w, 2) }, // debug level 2 prints stacks as a panic does
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Check the Host header to prevent DNS rebinding attacks from web pages.
		host, _, err := net.SplitHostPort(r.Host)
		if err != nil {
			host = r.Host
		}
		page := pages[r.URL.Path]
		if _, err := netip.ParseAddr(host); err != nil && host != "localhost" {
			http.Error(w, "ask for 127.0.0.1 or localhost", http.StatusForbidden)
		} else if page == nil || r.Method != http.MethodGet {
			http.Error(w, "there is no such page; GET /help lists them", http.StatusNotFound)
		} else if err := page(w); err != nil {
			slog.Warn("answer of the diagnostic server", "path", r.URL.Path, "error", err)
		}
	})
}

// Stop implements NetworkController. It stops the diagnostic server and closes the engine.
func (c *controller) Stop() {
	c.StopDiagnostic()
	c.Close()
}
