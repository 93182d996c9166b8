// Package api serves the HTTP interface for a controller of a program's own, as programs of 2017 to 2021 do that are
// daemons themselves. It has the routes of docs/reference/rest-api.md, but for those about the daemon dnetd.
package api

import (
	"log/slog"
	"net/http"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/httpserver"
)

// NewHTTPHandler returns the function that answers requests, with or without a version in front of the path, as
// /v1.21/networks. It does not ask who the client is: who reaches it can do with the host's networks as root can. So
// it belongs behind a socket that only root can open.
//
// The controller must be one of libnetwork.New; for another implementation of its interface, all requests fail.
func NewHTTPHandler(c libnetwork.NetworkController) func(w http.ResponseWriter, req *http.Request) {
	ours, ok := c.(interface{ Inside() engine.Inside })
	if !ok {
		return func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "this program's controller is not one of libnetwork.New, which alone can be served", http.StatusNotImplemented)
		}
	}
	return httpserver.New(httpserver.Options{Engine: ours.Inside().Engine, DefaultNetwork: c.Config().Daemon.DefaultNetwork, Started: time.Now(), Log: slog.Default()}).ServeHTTP
}
