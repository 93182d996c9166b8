// Package server serves the REST API for a controller created by libnetwork.New.
//
// Deprecated: Use api.NewHTTPHandler, or run dnetd.
package server

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/httpserver"
	"github.com/docker/libnetwork/internal/legacy/unwrap"
)

// Options configure a Server. An API route that depends on one of the function or handler fields returns an error if
// that field is nil.
type Options struct {
	// Controller is the controller to serve. It is required, and must be a value returned by libnetwork.New, or your
	// own wrapper around one.
	Controller libnetwork.NetworkController
	// Inspector is needed only if Controller is a wrapper. Set it to the wrapped controller; requests then bypass the
	// wrapper.
	Inspector libnetwork.Inspector
	// Version, Kernel and Started are reported by GET /info.
	Version, Kernel string
	Started         time.Time
	// DefaultNetwork is used by requests that name no network, and is never pruned.
	DefaultNetwork string
	Lifetimes      Lifetimes
	Doctor         func(context.Context) ([]httpapi.Finding, error)
	Explain        func(ctx context.Context, from, to string, port int, protocol string) (httpapi.Explanation, error)
	// Dump writes a support bundle.
	Dump func(context.Context, io.Writer) error
	// State returns a snapshot of the controller's state for debugging, which the server encodes as JSON.
	State   func() any
	Metrics http.Handler
	Health  func(context.Context) httpapi.Health
	// Log is the server's logger. It may be nil.
	Log *slog.Logger
}

// Keys of the sandbox labels that tie a sandbox to a process, so that the sandbox is deleted when that process exits.
const (
	LabelLifetime   = httpserver.LabelLifetime
	LabelOwnerPID   = httpserver.LabelOwnerPID
	LabelOwnerStart = httpserver.LabelOwnerStart
)

type (
	// Lifetimes deletes sandboxes when the processes that they are tied to exit.
	Lifetimes = httpserver.Lifetimes
	// Owner identifies the process that a sandbox is tied to.
	Owner = httpserver.Owner
)

// Server is an http.Handler for the REST API. It does not authenticate clients.
type Server struct {
	Options
	server *httpserver.Server
}

// New returns a server for o.Controller. If o holds no controller created by libnetwork.New, the server answers every
// request with status 501 (Not Implemented).
func New(o Options) *Server {
	e, err := unwrap.Engine(o.Controller, o.Inspector)
	if err != nil || o.Controller == nil {
		return &Server{Options: o}
	}
	options := httpserver.Options{
		Engine: e, Labels: func() []string { return o.Controller.Config().Daemon.Labels },
		Version: o.Version, Kernel: o.Kernel, Started: o.Started, DefaultNetwork: o.DefaultNetwork, Lifetimes: o.Lifetimes,
		Doctor: o.Doctor, Dump: o.Dump, State: o.State, Metrics: o.Metrics, Health: o.Health, Log: o.Log,
	}
	if o.Explain != nil {
		options.Explain = o.explain
	}
	return &Server{Options: o, server: httpserver.New(options)}
}

// explain answers a "why" request with o.Explain. That function cannot open test connections or ask another host.
func (o Options) explain(ctx context.Context, q httpapi.Question, _ func(context.Context, httpapi.Question) (httpapi.Explanation, error)) (httpapi.Explanation, error) {
	out, err := o.Explain(ctx, q.From, q.To, q.Port, q.Protocol)
	if q.Connect != nil && *q.Connect && out.Protocol == "tcp" {
		out.Steps = append(out.Steps, httpapi.Step{Where: "host", What: "this server makes no test connections"})
	}
	return out, err
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	if s.server == nil {
		http.Error(w, "the server needs a controller created by libnetwork.New", http.StatusNotImplemented)
		return
	}
	s.server.ServeHTTP(w, req)
}

// Close ends event streams and background work. It does not stop the controller.
func (s *Server) Close() error {
	if s.server == nil {
		return nil
	}
	return s.server.Close()
}

// Document returns the OpenAPI description of the REST API.
func Document(version string) map[string]any { return httpserver.Document(version) }

// Guard wraps the handler of a TCP listener to protect it against DNS rebinding by web pages. It rejects a request
// unless its Host header is an IP address, "localhost" or one of the given hosts.
func Guard(next http.Handler, hosts ...string) http.Handler { return httpserver.Guard(next, hosts...) }

// OwnerOf reads a sandbox's owner process from the sandbox's labels. The boolean result is false if the labels name no
// owner.
func OwnerOf(labels map[string]any) (Owner, bool) { return httpserver.OwnerOf(labels) }
