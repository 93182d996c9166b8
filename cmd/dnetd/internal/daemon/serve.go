package daemon

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/httpserver"
)

// These are the timeouts and the maximum header size for reading API requests. Headers are small and a body is at most
// 1 MiB, so only a stalled client reaches a timeout. Writing a response has a separate limit.
const (
	headTime = 5 * time.Second
	bodyTime = 30 * time.Second
	idleTime = 2 * time.Minute
	maxHead  = 64 << 10
)

// serve answers requests at all listeners until ctx is done, a signal ends it, or a
// listener fails.
func (d *daemon) serve(ctx context.Context, listeners []listener) error {
	var group sync.WaitGroup
	failed := make(chan error, len(listeners))
	var servers []*http.Server
	for _, l := range listeners {
		s := d.newServer(l, &d.gate)
		servers = append(servers, s)
		group.Go(func() {
			if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
				failed <- cnm.E("serve at "+l.name, cnm.Internal, err)
			}
		})
		d.log.Info("listening", "at", l.name)
	}
	defer group.Wait()
	defer d.serveDockerAPI()()
	stopWatchdog := d.watchdog(ctx)
	if err := d.notifier.send("READY=1"); err != nil {
		d.log.Error("notify systemd", "error", err)
	}
	err := d.wait(ctx, failed)
	if tellErr := d.notifier.send("STOPPING=1"); tellErr != nil {
		d.log.Error("notify systemd", "error", tellErr)
	}
	hurried := d.unlessHurried(func() {
		stopWatchdog()
		d.handOverFloating()
		d.shutDown(servers)
	})
	for _, s := range servers {
		_ = s.Close() // a server is still open here only if the shutdown was interrupted
	}
	return errors.Join(err, hurried)
}

// newServer returns the HTTP server for a listener. On TCP it also rejects browser requests, and checks the token.
func (d *daemon) newServer(l listener, handler http.Handler) *http.Server {
	if l.onlyMetrics {
		handler = restrictToMetrics(handler, d.config.Dnet.AllowedHosts)
	} else if !l.local {
		handler = httpserver.Guard(handler, d.config.Dnet.AllowedHosts...)
		if d.token.Load() != nil {
			handler = httpserver.RequireToken(handler, func() string { return *d.token.Load() })
		}
	}
	return &http.Server{
		Handler: handler, ReadHeaderTimeout: headTime, ReadTimeout: bodyTime, IdleTimeout: idleTime, MaxHeaderBytes: maxHead,
		ErrorLog:    slog.NewLogLogger(d.log.Handler(), slog.LevelDebug),
		ConnContext: httpserver.WithConnection,
	}
}

// wait blocks until the daemon should shut down. It returns an error if a failure is the cause.
func (d *daemon) wait(ctx context.Context, failed <-chan error) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-failed:
			return err
		case err := <-d.broken:
			return err
		case s := <-d.signals:
			switch s {
			case signalReload():
				d.reload()
			case signalDump():
				d.dump()
			default:
				d.log.Info("ending", "signal", s.String())
				return nil
			}
		}
	}
}

// shutDown stops accepting requests, and waits up to shutdowntimeout for those in progress.
func (d *daemon) shutDown(servers []*http.Server) {
	ctx, cancel := context.WithTimeout(context.Background(), d.config.Dnet.ShutdownTimeout)
	defer cancel()
	d.gate.endStreams()
	var group sync.WaitGroup
	for _, s := range servers {
		group.Go(func() {
			if err := s.Shutdown(ctx); err != nil {
				d.log.Warn("some requests were interrupted", "error", err)
				_ = s.Close()
			}
		})
	}
	group.Wait()
	if d.config.Dnet.ShutdownClean {
		// Delete all sandboxes and networks. No timeout is needed, because the user can abort the shutdown with a
		// second termination signal.
		d.clean(context.Background())
		if err := d.cluster.StopRelay(); err != nil {
			d.log.Warn("dnet-relay keeps running", "error", err)
		}
	}
}

// watchdog pings systemd's watchdog as long as the engine responds. It ignores other problems, such as a full disk, which a restart
// would not fix.
func (d *daemon) watchdog(ctx context.Context) (stop func()) {
	if d.notifier.watchdog == 0 {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var group sync.WaitGroup
	group.Go(func() {
		// Ping at half the timeout, as sd_watchdog_enabled(3) advises.
		ticker := time.NewTicker(d.notifier.watchdog / 2)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
			}
			d.engine().View().Networks() // blocks if the engine is deadlocked
			if err := d.notifier.send("WATCHDOG=1"); err != nil {
				d.log.Error("notify systemd", "error", err)
			}
		}
	})
	return func() { cancel(); group.Wait() }
}

func tlsListener(l net.Listener, certs *certificates) net.Listener {
	return tls.NewListener(l, certs.config())
}
