package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/docker/libnetwork/cmd/dnetd/internal/backend"
	"github.com/docker/libnetwork/cmd/internal/settings"
	"github.com/docker/libnetwork/internal/cluster/membership/manager"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/configfile"
	"github.com/docker/libnetwork/internal/dns/fdstore"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/process"
	"github.com/docker/libnetwork/internal/portmap"
	"github.com/docker/libnetwork/internal/runtimes"
	"github.com/docker/libnetwork/internal/util/atomicfile"
	"github.com/docker/libnetwork/internal/util/connlimit"
)

// daemon holds the state of one call of Run.
type daemon struct {
	options  Options
	config   *configfile.File
	level    slog.LevelVar
	log      *slog.Logger
	notifier notifier
	certs    certificates
	// program is the path from which the daemon was started, or empty if that is unknown.
	program string
	// token is the bearer token that TCP clients must send, or nil.
	token atomic.Pointer[string]
	// labels are reported by GET /info. A reload replaces them.
	labels atomic.Pointer[[]string]
	// docker is the daemon's only client of Docker's API.
	docker    *runtimes.Containers
	dockerAPI dockerAPI
	// sockets keeps the containers' DNS sockets open while the daemon restarts.
	sockets *fdstore.Store
	// proxies keeps the userland proxies of published ports running while the daemon closes one engine and opens the
	// next.
	proxies portmap.Standby
	gate    gate
	cluster *manager.Manager
	// broken receives an error if the engine cannot be reopened.
	broken chan error
	// signals queues the signals that have not been handled yet.
	signals chan os.Signal
	// hurried is set when a second signal interrupts the shutdown.
	hurried bool
}

// signalBacklog is how many signals can be queued, as during startup. Further ones are dropped.
const signalBacklog = 8

// errHurried is returned by Run when a second signal interrupts the shutdown.
var errHurried = cnm.E("end", cnm.Unavailable, errors.New("interrupted by a second signal; the next start repairs unfinished changes"))

// Run runs the daemon until ctx is done or it receives SIGTERM or SIGINT. Containers stay connected, unless shutdownclean is set. A
// second signal makes Run return an error at once; the process must then exit, because work is still in progress.
//
// Errors in the configuration, sockets or data are returned before the first request is served.
func Run(ctx context.Context, o Options) (err error) {
	// Register for signals first, so that a signal during startup is queued instead of killing the process.
	d := &daemon{options: o, signals: make(chan os.Signal, signalBacklog), broken: make(chan error, 1)}
	d.docker = runtimes.NewContainers(runtimes.DockerSocket())
	d.program, _ = os.Executable() // now, because the answer follows a file that is renamed
	signal.Notify(d.signals, handledSignals()...)
	defer signal.Stop(d.signals)
	if d.config, _, err = o.load(); err != nil {
		return err
	}
	if d.notifier, err = newNotifier(); err != nil {
		return err
	}
	d.level.Set(logLevel(d.config))
	d.log = backend.SetLog(d.config, o.LogOutput, &d.level)
	files, err := passedFiles()
	if err != nil {
		return err
	}
	d.sockets, files = fdstore.New(d.notifier.send, files)
	listeners, err := d.listen(ctx, files)
	if err != nil {
		return err
	}
	defer func() { closeListeners(listeners) }()
	if at := d.config.Dnet.MetricsAddress; at != "" {
		metrics, err := listenForMetrics(ctx, at)
		if err != nil {
			return err
		}
		listeners = append(listeners, metrics)
	}
	if err := d.openDockerAPI(); err != nil {
		return err
	}
	defer d.dockerAPI.close()
	if err := d.start(ctx); err != nil {
		return err
	}
	defer func() {
		if err = errors.Join(err, d.close()); err == nil {
			d.log.Info("the daemon has stopped")
		}
	}()
	if pidFile := d.config.Dnet.PIDFile; pidFile != "" {
		if err := atomicfile.Write(pidFile, []byte(strconv.Itoa(os.Getpid())+"\n"), 0o644); err != nil {
			return cnm.E("write PID file", cnm.Forbidden, err)
		}
		defer func() { _ = os.Remove(pidFile) }()
	}
	return d.serve(ctx, listeners)
}

// start resumes this host's cluster membership, if any, and opens the engine.
func (d *daemon) start(ctx context.Context) error {
	dirs, store := &d.config.Daemon, d.config.Scopes.Global.Client
	var chosen engine.Config
	chosen.SetAddress(d.config.Cluster.Address)
	o := manager.Options{Daemon: d, DataDir: dirs.DataDir, ExecRoot: dirs.ExecRoot, Address: chosen.Address, Log: d.log}
	o.ServiceMask, _ = configfile.ParseServiceMask(d.config.Dnet.ServiceMask) // cannot fail: the configuration has been validated
	if store.Provider != "" {
		o.ExternalStore = store.Provider + "://" + store.Address
	}
	_ = backend.MakeFolder(dirs.ExecRoot) // if this fails, opening the engine reports the error
	d.cluster = manager.New(o)
	return d.cluster.Start(func() error { return d.open(ctx) })
}

// close closes the engine, and leaves networks and containers in place.
func (d *daemon) close() error {
	if d.hurried {
		return nil // a second signal has interrupted the shutdown, and that error was already reported
	}
	return d.unlessHurried(func() {
		d.gate.close()
		d.cluster.Stop() // stop the cluster store last, because the engine needs it until it has closed
	})
}

// unlessHurried runs the given function and waits for it. If a termination signal arrives first, it returns errHurried,
// and the function keeps running until the process exits.
func (d *daemon) unlessHurried(do func()) error {
	done := make(chan struct{})
	go func() {
		defer close(done)
		do()
	}()
	for {
		select {
		case <-done:
			return nil
		case s := <-d.signals:
			if s != signalReload() && s != signalDump() {
				d.hurried = true
				return errHurried
			}
		}
	}
}

// listener is an API listener.
type listener struct {
	net.Listener
	name string
	// local is true for a Unix socket, whose clients' PIDs are known.
	local bool
	// onlyMetrics is true for the listener of the setting metricsaddress.
	onlyMetrics bool
}

// loadSecrets reads the TLS certificates and the token that authenticate TCP clients.
func (d *daemon) loadSecrets() error {
	tlsConfig, err := loadTLS(&d.config.Dnet)
	if err != nil {
		return err
	}
	d.certs.current.Store(tlsConfig)
	token, err := loadToken(&d.config.Dnet)
	d.token.Store(token)
	return err
}

// listen opens all of the API's listeners. If one fails, it closes those already opened. The files argument holds the
// sockets passed by systemd.
func (d *daemon) listen(ctx context.Context, files []*os.File) (_ []listener, err error) {
	if err := d.loadSecrets(); err != nil {
		return nil, err
	}
	guarded := protectionOf(&d.config.Dnet)
	passed, err := activatedListeners(files, guarded)
	if err != nil {
		return nil, err
	}
	hosts := d.config.Dnet.Hosts
	if len(hosts) == 0 && len(passed) == 0 {
		hosts = []string{settings.DefaultHost}
	}
	addresses, err := parseAddresses(hosts, guarded)
	if err != nil {
		closeAll(passed)
		return nil, err
	}
	group, err := groupID(d.config.Dnet.SocketGroup)
	if err == nil {
		err = d.applySocketGroup(passed, group)
	}
	if err != nil {
		closeAll(passed)
		return nil, err
	}
	most := maxClients(d.config.Dnet.MaxConnections, process.Descriptors())
	clients := connlimit.New(most)
	var all []listener
	add := func(l net.Listener, name string) {
		local := l.Addr().Network() == string(unixNetwork)
		secured := !local && guarded.certificates
		l = limitedListener{Listener: l, level: clients.Below(0), most: most, plain: !secured}
		if !local {
			guarded.warn(d.log, name)
		}
		if secured {
			l = tlsListener(l, &d.certs)
		}
		all = append(all, listener{Listener: l, name: name, local: local})
	}
	defer func() {
		if err != nil {
			closeListeners(all)
		}
	}()
	for _, l := range passed {
		add(l, "fd://"+l.Addr().String())
	}
	for _, a := range addresses {
		var l net.Listener
		switch a.network {
		case activated:
			if len(passed) == 0 {
				return nil, cnm.E("listen at "+a.String(), cnm.NotFound, errors.New("systemd passed no sockets; start the daemon through its socket unit, or specify an address"))
			}
			continue
		case unixNetwork:
			if passedOn(passed, a.where) {
				continue
			}
			l, err = listenUnix(a.where, group, socketMode)
		default:
			l, err = listenTCP(ctx, a)
		}
		if err != nil {
			return nil, err
		}
		add(l, a.String())
	}
	return all, nil
}

// passedOn reports whether one of the listeners passed by systemd is the Unix socket at path.
func passedOn(passed []net.Listener, path string) bool {
	return slices.ContainsFunc(passed, func(l net.Listener) bool {
		return l.Addr().Network() == string(unixNetwork) && l.Addr().String() == path
	})
}

func closeListeners(all []listener) {
	for _, l := range all {
		_ = l.Close()
	}
}

// Check validates a configuration file and writes the effective settings to out. An empty path means the file that Run would read.
func Check(o Options, path string, out io.Writer) error {
	if path != "" {
		o.ConfigFile = path
	}
	cfg, path, err := o.load()
	if err != nil {
		return err
	}
	if _, err := loadTLS(&cfg.Dnet); err != nil {
		return err
	}
	if _, err := loadToken(&cfg.Dnet); err != nil {
		return err
	}
	if _, err := parseAddresses(cfg.Dnet.Hosts, protectionOf(&cfg.Dnet)); err != nil {
		return err
	}
	if _, err := groupID(cfg.Dnet.SocketGroup); err != nil {
		return err
	}
	if path == "" {
		path = "no file; these are the defaults"
	}
	_, err = fmt.Fprintf(out, "# %s\n%s", path, strings.Join(effective(cfg), "\n")+"\n")
	return err
}

// dumpPath returns the path of the file that SIGUSR1 writes.
func (d *daemon) dumpPath() string {
	return filepath.Join(d.config.Daemon.ExecRoot, "dump-"+time.Now().UTC().Format("20060102T150405.000")+".txt")
}
