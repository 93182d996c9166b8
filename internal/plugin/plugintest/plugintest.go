// Package plugintest provides a fake plugin for tests. It listens on a socket in its own directory, and gives the
// replies that the test configures, valid or not.
package plugintest

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// Call is a request that the plugin received.
type Call struct {
	Method string
	// Body is the raw request body, or empty if there was none.
	Body string
	// Host and Accept are the values of the request's Host and Accept headers.
	Host, Accept string
}

// Handler serves one method.
type Handler func(http.ResponseWriter, Call)

// Plugin is a fake plugin, running or stopped. Create one with Start or New.
type Plugin struct {
	// Folder is the directory of the plugin's socket. Tests list it in plugin.Options.SocketFolders.
	Folder string
	Name   string

	t        testing.TB
	mu       sync.Mutex // guards the fields below
	handlers map[string]Handler
	calls    []Call
	server   *http.Server
	done     chan struct{} // closed when the server has ended
}

// New returns a fake plugin that is not started yet. It answers the protocol's Plugin.Activate call with the given
// plugin types. It answers all other calls with 404 until Handle or Answer configures them.
func New(t testing.TB, name string, implements ...string) *Plugin {
	t.Helper()
	folder, err := os.MkdirTemp("", "plug") // t.TempDir may be too long for a socket path
	if err != nil {
		t.Fatal(err)
	}
	p := &Plugin{Folder: folder, Name: name, t: t, handlers: make(map[string]Handler)}
	activate, err := json.Marshal(map[string][]string{"Implements": implements})
	if err != nil {
		t.Fatal(err)
	}
	p.Answer("Plugin.Activate", string(activate))
	t.Cleanup(func() {
		p.Stop()
		if err := os.RemoveAll(folder); err != nil {
			t.Error(err)
		}
	})
	return p
}

// Start calls New and starts the plugin.
func Start(t testing.TB, name string, implements ...string) *Plugin {
	t.Helper()
	p := New(t, name, implements...)
	p.Start()
	return p
}

// Socket returns the path of the plugin's socket.
func (p *Plugin) Socket() string { return filepath.Join(p.Folder, p.Name+".sock") }

// Start makes the plugin listen on its socket.
func (p *Plugin) Start() {
	p.t.Helper()
	listener, err := net.Listen("unix", p.Socket())
	if err == nil {
		err = os.Chmod(p.Socket(), 0o600)
	}
	if err != nil {
		p.t.Error(err)
		return
	}
	p.Serve(listener)
}

// Serve makes the plugin serve on the given listener.
func (p *Plugin) Serve(listener net.Listener) {
	server, done := &http.Server{Handler: p, ReadHeaderTimeout: time.Minute, ErrorLog: log.New(io.Discard, "", 0)}, make(chan struct{})
	p.mu.Lock()
	p.server, p.done = server, done
	p.mu.Unlock()
	go func() {
		defer close(done)
		if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			p.t.Errorf("serve: %v", err)
		}
	}()
}

// Stop breaks all connections, as when the process dies, and removes the socket. It may
// be called by a handler.
func (p *Plugin) Stop() {
	p.mu.Lock()
	server, done := p.server, p.done
	p.server = nil
	p.mu.Unlock()
	if server != nil {
		_ = server.Close()
		<-done
	}
}

// Restart stops and starts the plugin.
func (p *Plugin) Restart() {
	p.t.Helper()
	p.Stop()
	p.Start()
}

// Handle sets the handler for a method.
func (p *Plugin) Handle(method string, handler Handler) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.handlers[method] = handler
}

// Answer makes the method reply with the text.
func (p *Plugin) Answer(method, text string) { p.AnswerStatus(method, http.StatusOK, text) }

// AnswerStatus makes the method reply with the status and the text.
func (p *Plugin) AnswerStatus(method string, status int, text string) {
	p.Handle(method, func(w http.ResponseWriter, _ Call) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, text)
	})
}

// Hang makes the method block until the caller disconnects or the plugin is stopped.
func (p *Plugin) Hang(method string) { p.Handle(method, nil) }

// Break makes the method close the connection without replying.
func (p *Plugin) Break(method string) {
	p.Handle(method, func(http.ResponseWriter, Call) { panic(http.ErrAbortHandler) })
}

// ServeHTTP implements http.Handler. It records the request and runs the handler configured for its method.
func (p *Plugin) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the client has disconnected
	}
	call := Call{
		Method: strings.TrimPrefix(r.URL.Path, "/"), Body: string(bytes.TrimSpace(body)), Host: r.Host, Accept: r.Header.Get("Accept"),
	}
	p.mu.Lock()
	p.calls = append(p.calls, call)
	handler, known := p.handlers[call.Method]
	p.mu.Unlock()
	switch {
	case !known || r.Method != http.MethodPost:
		http.NotFound(w, r)
	case handler == nil:
		<-r.Context().Done()
	default:
		handler(w, call)
	}
}

// Calls returns and clears the recorded requests, except activations.
func (p *Plugin) Calls() []Call {
	p.mu.Lock()
	defer p.mu.Unlock()
	calls := slices.DeleteFunc(p.calls, func(c Call) bool { return c.Method == "Plugin.Activate" })
	p.calls = nil
	return calls
}

// Methods returns the method names of the recorded requests, except activations, and clears the record.
func (p *Plugin) Methods() []string {
	var methods []string
	for _, c := range p.Calls() {
		methods = append(methods, c.Method)
	}
	return methods
}
