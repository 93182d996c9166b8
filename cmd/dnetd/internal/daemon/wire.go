package daemon

import (
	"context"
	"io"
	"net/netip"
	"os"

	"github.com/docker/libnetwork/cmd/internal/setup"
	"github.com/docker/libnetwork/cmd/internal/sshlogin"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/diag/bundle"
	"github.com/docker/libnetwork/internal/diag/doctor"
	"github.com/docker/libnetwork/internal/diag/metrics"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/httpserver"
	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/runtimes"
	"github.com/docker/libnetwork/internal/runtimes/containerstate"
	"github.com/docker/libnetwork/internal/runtimes/docker/dockerapi"
)

// examine returns the findings of "dnet doctor": those about the engine, and those about the scripts of "dnet setup compose".
func examine(ctx context.Context, o diag.Options) ([]httpapi.Finding, error) {
	findings, err := doctor.Doctor(ctx, o)
	if err != nil {
		return nil, err
	}
	return setup.InsertWarnings(findings, setup.CheckSystemCompose("/")...), nil
}

// handler returns the REST API handler for a session's engine. It also starts answering other hosts' requests.
func (d *daemon) handler(s *session) *httpserver.Server {
	o := d.diagOptions(s)
	e := s.engine

	server := httpserver.New(httpserver.Options{
		Engine:         s.engine,
		Version:        d.options.Version,
		Started:        s.started,
		Kernel:         kernel.Release(),
		DockerAPI:      d.dockerAPI.path,
		DefaultNetwork: d.config.Daemon.DefaultNetwork,
		Labels:         func() []string { return *d.labels.Load() },
		Logins:         func() map[string]string { return sshlogin.ReadRemembered(d.config.Daemon.DataDir) },
		Lifetimes:      s.life,
		Membership:     d.cluster,
		Log:            d.log,
		Describe:       d.containerd().Describe,
		CheckRollback:  func(context.Context) ([]httpapi.Finding, error) { return d.checkRollback(e), nil },
		Doctor:         func(ctx context.Context) ([]httpapi.Finding, error) { return examine(ctx, o) },
		CheckFirewall:  func(ctx context.Context) ([]httpapi.Finding, error) { return doctor.CheckFirewall(ctx, o) },
		CheckClusterPorts: func(ctx context.Context, from []netip.Addr) ([]httpapi.Finding, error) {
			return doctor.CheckClusterPorts(ctx, o, from)
		},
		Explain: func(ctx context.Context, q httpapi.Question, forward why.Forward) (httpapi.Explanation, error) {
			return why.Answer(ctx, o, q, forward)
		},
		ExplainShared: func(ctx context.Context, q httpapi.Question, fromWorker bool) (httpapi.Explanation, error) {
			return why.AnswerShared(ctx, o, q, fromWorker)
		},
		Reach: func(ctx context.Context, hosts []httpapi.ReachHost) (httpapi.ClusterReach, error) {
			return diag.Reach(ctx, o, hosts)
		},
		Dump:    func(ctx context.Context, to io.Writer) error { return bundle.Dump(ctx, o, to) },
		State:   func() any { return bundle.State(s.engine) },
		Metrics: metrics.Handler(o),
		Health:  newHealth(s.engine).check,
	})

	doctor.AnswerHosts(o)
	server.AnswerHosts()
	return server
}

// diagOptions returns the data sources that diagnostics such as "dnet doctor" use for a session's engine.
func (d *daemon) diagOptions(s *session) diag.Options {
	o := diag.Options{
		Engine:         s.engine,
		Version:        d.options.Version,
		DefaultNetwork: d.config.Daemon.DefaultNetwork,
		Settings:       d.config,
		Cluster:        d.cluster.Health,
		Members:        d.cluster.Members,
		Forks:          d.cluster.Forks,
		Answers:        d.cluster.Answers,
		Disk:           new(diag.DiskProbe),
		Program:        d.program,
		Started:        s.started,
	}
	o.Database, _ = os.Stat(s.engine.Config.StorePath) // nil if the records are in another store

	// Strays are the containers that have service labels, but are on no network of the engine.
	containers := runtimes.Options{Engine: s.engine, Plugin: d.config.Dnet.Plugin, Containers: d.docker, Podman: cnm.PodmanSocket}
	o.Strays = func(ctx context.Context) (strays, detached []string, _ error) {
		return runtimes.Strays(ctx, containers)
	}
	o.CatchAllNetworks = func(ctx context.Context) ([]string, error) { return runtimes.ListCatchAllNetworks(ctx, containers) }
	o.Inspect = func(ctx context.Context, q containerstate.Query) containerstate.Description {
		return runtimes.ContainerState(ctx, containers, q)
	}
	o.RequestedPorts = func(ctx context.Context, id string) []cnm.PortBinding {
		return runtimes.RequestedPorts(ctx, containers, id)
	}
	o.DockerPortSettings = func() (dockerapi.PortSettings, error) { return runtimes.PortSettings(containers) }
	if catalog := d.dockerAPI.catalog; catalog != nil { // the read-only Docker API is on
		o.Unlisted = func() []string { return catalog.Omitted(s.engine.View()) }
	}
	return o
}
