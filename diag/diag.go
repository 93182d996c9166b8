// Package diag provides a controller's metrics, diagnostic checks, packet traces and support bundle.
//
// Deprecated: Run dnetd, and use client.Client or GET /metrics.
package diag

import (
	"context"
	"io"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/diag/bundle"
	"github.com/docker/libnetwork/internal/diag/doctor"
	"github.com/docker/libnetwork/internal/diag/metrics"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/legacy/unwrap"
)

// Options configure the diagnostic functions of this package.
type Options struct {
	// Controller is the controller to diagnose. Either Controller or Inspector must be a value returned by
	// libnetwork.New.
	Controller libnetwork.NetworkController
	// Inspector is needed only if Controller was not returned by libnetwork.New, as with a wrapper. Set it to the
	// controller that libnetwork.New returned.
	Inspector libnetwork.Inspector
	// Version is the calling program's version. It may be empty.
	Version string
	// Bus is the D-Bus address of firewalld. Empty means the system bus.
	Bus string
	// ResolvConf is the path of the host's resolv.conf. Empty means /etc/resolv.conf.
	ResolvConf string
	// PerContainer adds traffic metrics for each container.
	PerContainer bool
}

func (o Options) convert() (diag.Options, error) {
	e, err := unwrap.Engine(o.Controller, o.Inspector)
	return diag.Options{Engine: e, Version: o.Version, Bus: o.Bus, ResolvConf: o.ResolvConf, PerContainer: o.PerContainer}, err
}

// Doctor checks the host and the controller's networks.
func Doctor(ctx context.Context, o Options) ([]httpapi.Finding, error) {
	options, err := o.convert()
	if err != nil {
		return nil, err
	}
	return doctor.Doctor(ctx, options)
}

// Explain traces a packet from a source to a destination port, and reports whether it arrives and why.
func Explain(ctx context.Context, o Options, from, to string, port int, protocol string) (httpapi.Explanation, error) {
	options, err := o.convert()
	if err != nil {
		return httpapi.Explanation{}, err
	}
	return why.Explain(ctx, options, from, to, port, protocol)
}

// Dump writes a support bundle.
func Dump(ctx context.Context, o Options, to io.Writer) error {
	options, err := o.convert()
	if err != nil {
		return err
	}
	return bundle.Dump(ctx, options, to)
}

// State returns a controller's state, to be encoded as JSON. If inspector was not returned by libnetwork.New, the
// result is only inspector.Records().
func State(inspector libnetwork.Inspector) any {
	e, err := unwrap.Engine(nil, inspector)
	if err != nil {
		return inspector.Records()
	}
	return bundle.State(e)
}

// Handler serves the metrics. With invalid options it answers with status 501.
func Handler(o Options) http.Handler {
	options, err := o.convert()
	if err != nil {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, err.Error(), http.StatusNotImplemented) })
	}
	return metrics.Handler(options)
}

// NewCollector returns a Prometheus collector for the controller's metrics. If the options are invalid, registering the
// collector fails.
func NewCollector(o Options) prometheus.Collector {
	options, err := o.convert()
	if err != nil {
		return invalid{err}
	}
	return metrics.NewCollector(options)
}

type invalid struct{ err error }

func (i invalid) Describe(to chan<- *prometheus.Desc) { to <- prometheus.NewInvalidDesc(i.err) }

func (i invalid) Collect(to chan<- prometheus.Metric) {
	to <- prometheus.NewInvalidMetric(prometheus.NewInvalidDesc(i.err), i.err)
}
