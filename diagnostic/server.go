// Package diagnostic is an HTTP server for debugging that a program can turn on and off while it runs, with the API of
// moby/libnetwork. It does not authenticate clients, so enable it on a loopback address and only while you need it.
package diagnostic

import (
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// HTTPHandlerFunc handles the requests for one URL path. Besides the usual HTTP arguments, it receives the ctx value
// that was passed to Server.RegisterHandler.
type HTTPHandlerFunc func(any, http.ResponseWriter, *http.Request)

// Server serves the registered handlers.
type Server struct {
	sync.Mutex
	handlers map[string]http.HandlerFunc
	// stop is nil while the server is disabled.
	stop func()
}

// New returns a disabled server without handlers.
func New() *Server { return new(Server) }

// Init registers /help, /ready and /stackdump.
func (s *Server) Init() {
	page := func(text func() string) HTTPHandlerFunc {
		return func(_ any, w http.ResponseWriter, r *http.Request) {
			_, format := ParseHTTPFormOptions(r)
			_, _ = HTTPReply(w, CommandSucceed(&StringCmd{Info: text()}), format) // fails only if the client has disconnected
		}
	}
	s.RegisterHandler(s, map[string]HTTPHandlerFunc{
		"/help": page(s.paths), "/ready": page(func() string { return "OK" }), "/stackdump": page(stacks),
	})
}

func (s *Server) paths() string {
	s.Lock()
	defer s.Unlock()
	return strings.Join(slices.Sorted(maps.Keys(s.handlers)), "\n")
}

func stacks() string {
	var out strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&out, 2) // writing to a strings.Builder cannot fail
	return out.String()
}

// RegisterHandler adds handlers by exact path. A path that is already registered keeps its handler.
func (s *Server) RegisterHandler(ctx any, handlers map[string]HTTPHandlerFunc) {
	s.Lock()
	defer s.Unlock()
	if s.handlers == nil {
		s.handlers = make(map[string]http.HandlerFunc)
	}
	for path, handler := range handlers {
		if s.handlers[path] == nil {
			s.handlers[path] = func(w http.ResponseWriter, r *http.Request) { handler(ctx, w, r) }
		}
	}
}

// ServeHTTP implements http.Handler. Handlers can change state on a GET, so it refuses requests that a web page may
// have sent: cross-site requests, and those whose Host header is neither localhost nor an IP address.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.Lock()
	handler := s.handlers[r.URL.Path]
	s.Unlock()
	host, _, err := net.SplitHostPort(r.Host)
	if err != nil {
		host = strings.Trim(r.Host, "[]")
	}
	switch site := r.Header.Get("Sec-Fetch-Site"); {
	case site != "" && site != "none", r.Header.Get("Origin") != "", host != "localhost" && net.ParseIP(host) == nil:
		http.Error(w, "request refused: use an IP address or localhost, and not from a web page", http.StatusForbidden)
	case handler == nil:
		http.Error(w, "unknown path: see /help", http.StatusNotFound)
	default:
		handler(w, r)
	}
}

// EnableDiagnostic starts listening, unless the server is already enabled. On failure it logs and stays disabled.
func (s *Server) EnableDiagnostic(ip string, port int) {
	s.Lock()
	defer s.Unlock()
	if s.stop != nil {
		return
	}
	listener, err := net.Listen("tcp", net.JoinHostPort(ip, strconv.Itoa(port)))
	if err != nil {
		slog.Error("start the diagnostic server", "error", err)
		return
	}
	server := &http.Server{Handler: s, ReadTimeout: time.Minute}
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			slog.Error("diagnostic server", "error", err)
		}
	})
	s.stop = func() {
		_ = server.Close() // fails only if already closed
		serving.Wait()
	}
}

// DisableDiagnostic closes the listener and its connections.
func (s *Server) DisableDiagnostic() {
	s.Lock()
	defer s.Unlock()
	if s.stop != nil {
		s.stop()
		s.stop = nil
	}
}

// IsDiagnosticEnabled reports whether the server is listening.
func (s *Server) IsDiagnosticEnabled() bool {
	s.Lock()
	defer s.Unlock()
	return s.stop != nil
}
