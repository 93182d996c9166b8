// Package server serves a controller's networks as a Docker network and IPAM plugin.
//
// Deprecated: Run "dnet plugin serve".
package server

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/legacy/unwrap"
	leases "github.com/docker/libnetwork/internal/runtimes/docker/lease"
	"github.com/docker/libnetwork/internal/runtimes/docker/server"
	"github.com/docker/libnetwork/internal/runtimes/docker/socket"
	"github.com/docker/libnetwork/plugin/lease" //nolint:staticcheck // it is deprecated together with this package
)

// These labels are set on the objects that the plugin creates for Docker. LabelPlugin holds the plugin's name.
// LabelRequest holds a digest of the create request, which lets the plugin recognise a retry.
const (
	LabelPlugin  = server.LabelPlugin
	LabelRequest = server.LabelRequest
	LabelKey     = server.LabelKey
)

// Options configure a Server.
type Options struct {
	// Name is the driver's name in the container engine. It is required.
	Name string
	// Controller and Inspector are two ways to pass the controller whose networks are served. Set one of them to a
	// value that libnetwork.New returned.
	Controller libnetwork.NetworkController
	Inspector  libnetwork.Inspector
	// Leases stores the plugin's IPAM allocations. If it is nil, the plugin is not an IPAM driver.
	Leases *lease.Book
	// HostNamespace, if set, must be the path of the controller's host network namespace.
	HostNamespace string
	// Log is the server's logger. It may be nil.
	Log *slog.Logger
}

// Server is an http.Handler for the plugin protocol.
type Server struct {
	Options
	server *server.Server
}

// New returns a server.
func New(o Options) (*Server, error) {
	const op = "create plugin server"
	e, err := unwrap.Engine(o.Controller, o.Inspector)
	if err != nil {
		return nil, cnm.Wrap(op, err)
	}
	if o.HostNamespace != "" && o.HostNamespace != e.HostNamespace() {
		return nil, cnm.E(op, cnm.Invalid, fmt.Errorf("host namespace %q: the controller uses %q", o.HostNamespace, e.HostNamespace()))
	}
	inner, err := server.New(server.Options{Name: o.Name, Controller: e, Leases: (*leases.Book)(o.Leases), Log: o.Log})
	if err != nil {
		return nil, err
	}
	return &Server{Options: o, server: inner}, nil
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, req *http.Request) { s.server.ServeHTTP(w, req) }

// Listen opens a plugin's Unix socket.
func Listen(path string) (net.Listener, error) { return socket.Listen(path) }

// Serve answers requests until ctx is done, and then waits up to grace for those in progress.
func Serve(ctx context.Context, l net.Listener, handler http.Handler, grace time.Duration, log *slog.Logger) error {
	return server.Serve(ctx, l, handler, grace, log)
}
