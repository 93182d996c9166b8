// Package api serves the REST API for a controller embedded in another daemon, as in the legacy libnetwork. It has the
// routes of docs/reference/rest-api.md, except those that are specific to dnetd.
package api

import (
	"log/slog"
	"net/http"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/httpserver"
)

// NewHTTPHandler returns the API's handler. It accepts paths with or without a version prefix, as in /v1.21/networks.
// It does not authenticate clients, and any client can change the host's networks as root can, so serve it only on a
// socket that only root can open.
//
// The controller must come from libnetwork.New; with any other implementation, all requests fail.
func NewHTTPHandler(c libnetwork.NetworkController) func(w http.ResponseWriter, req *http.Request) {
	ours, ok := c.(interface{ Engine() *engine.Engine })
	if !ok {
		return func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "this program's controller is not one of libnetwork.New, which alone can be served", http.StatusNotImplemented)
		}
	}
	return httpserver.New(httpserver.Options{Engine: ours.Engine(), DefaultNetwork: c.Config().Daemon.DefaultNetwork, Started: time.Now(), Log: slog.Default()}).ServeHTTP
}
