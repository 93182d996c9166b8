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
	"github.com/docker/libnetwork/engine"
	"github.com/docker/libnetwork/internal/cluster/membership/manager"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/configfile"
	"github.com/docker/libnetwork/internal/dns/fdstore"
	"github.com/docker/libnetwork/internal/kernel/process"
	"github.com/docker/libnetwork/internal/portmap"
	"github.com/docker/libnetwork/internal/util/atomicfile"
	"github.com/docker/libnetwork/internal/util/connlimit"
)

// daemon is one run.
type daemon struct {
	options  Options
	config   *configfile.File
	level    slog.LevelVar
	log      *slog.Logger
	notifier notifier
	certs    certificates
	// token is what clients by TCP must send; nil if there is none.
	token atomic.Pointer[string]
	// labels are those in the answer of GET /info; a reload replaces them.
	labels atomic.Pointer[[]string]
	// sockets are those of containers' DNS servers.
	sockets *fdstore.Store
	// proxies keeps the userland proxies running while the engine is reopened.
	proxies portmap.Standby
	gate    gate
	cluster *manager.Manager
	// broken gets an error if there is no engine any more.
	broken chan error
	// signals are those that the process has got and that nobody has looked at.
	signals chan os.Signal
	// hurried says that a signal asked the daemon to end at once, while it was ending.
	hurried bool
}

// signalBacklog is how many signals may wait, as a rule while the daemon starts; of more the
// rest is dropped.
const signalBacklog = 8

// errHurried is what Run returns after a second signal.
var errHurried = cnm.E("end", cnm.Unavailable, errors.New("interrupted by a second signal; the next start repairs unfinished changes"))

// Run runs the daemon until ctx is done, or a signal tells it to end: SIGTERM and SIGINT.
// Containers stay connected, and the next daemon finds them, unless the configuration asks
// for a clean end. Another such signal makes it return at once, with an error; then the
// process must end, since what went on goes on. All that is wrong with the configuration,
// the sockets or the data is an error before the first request is answered.
func Run(ctx context.Context, o Options) (err error) {
	// A signal that comes while the daemon starts is heard when it has started: only what
	// nobody has asked to be told of ends the process.
	d := &daemon{options: o, signals: make(chan os.Signal, signalBacklog), broken: make(chan error, 1)}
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
	defer closeListeners(listeners)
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

// start resumes the cluster membership, and opens the first session.
func (d *daemon) start(ctx context.Context) error {
	dirs, store := &d.config.Daemon, d.config.Scopes.Global.Client
	var chosen engine.Config
	chosen.SetAddress(d.config.Cluster.Address)
	o := manager.Options{Daemon: d, DataDir: dirs.DataDir, ExecRoot: dirs.ExecRoot, Address: chosen.Address, Log: d.log}
	o.ServiceMask, _ = configfile.ParseServiceMask(d.config.Dnet.ServiceMask) // it was checked
	if store.Provider != "" {
		o.ExternalStore = store.Provider + "://" + store.Address
	}
	_ = backend.MakeFolder(dirs.ExecRoot) // opening the engine reports a failure
	d.cluster = manager.New(o)
	return d.cluster.Start(func() error { return d.open(ctx) })
}

// close closes the engine. What it has made stays.
func (d *daemon) close() error {
	if d.hurried {
		return nil // it has been told already
	}
	return d.unlessHurried(func() {
		d.gate.close()
		d.cluster.Stop() // after the engine, which needs the store
	})
}

// unlessHurried does something, unless a signal comes that asks to end at once: then it is
// left to itself, and to the end of the process.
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

// listener is where requests come in.
type listener struct {
	net.Listener
	name string
	// local says that it is a Unix socket, whose clients' processes are known.
	local bool
}

// loadSecrets reads what clients by TCP are known by.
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

// listen opens all sockets, or none. The files are sockets that systemd has opened.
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
	if err != nil {
		closeAll(passed)
		return nil, err
	}
	most := mostClients(d.config.Dnet.MaxConnections, process.Descriptors())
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
			l, err = listenUnix(a.where, group)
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

// passedOn reports whether systemd has already opened the socket that the configuration
// names.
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

// Check reads the configuration file, strictly, and writes what would be in force with it.
// An empty path is the file that Run would read.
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

// dumpPath is where a dump for SIGUSR1 goes.
func (d *daemon) dumpPath() string {
	return filepath.Join(d.config.Daemon.ExecRoot, "dump-"+time.Now().UTC().Format("20060102T150405.000")+".txt")
}
