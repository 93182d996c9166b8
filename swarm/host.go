package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/moby/swarmkit/v2/agent"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/ca"
	"github.com/moby/swarmkit/v2/connectionbroker"

	"github.com/docker/libnetwork/client"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/runtimes/docker/socket"
)

// host is this host's part in a swarm.
type host struct {
	name        string
	address     netip.Addr // that the user has given, if any
	log         *slog.Logger
	daemon      *client.Client
	attachments attachments
	// managers connects to those that are known, which are also in a file, as written says. Only follow looks at that, once it runs.
	managers     *connectionbroker.Broker
	managersFile string
	written      []api.Peer
	// agent is nil before the host takes part.
	agent atomic.Pointer[agent.Agent]
	// news has room for one: something that the daemon is to know has changed.
	news chan struct{}
	// freed has room for one: the daemon has released an address.
	freed chan struct{}
	// left is closed when the host has left the swarm.
	left      chan struct{}
	leaveOnce sync.Once
	// told is done when the daemon has been told once.
	told sync.Once

	// telling is held while the daemon is told of the swarm, or that the host leaves it; ended says the latter.
	telling sync.Mutex
	ended   bool

	mu   sync.Mutex // guards what follows
	keys []*api.EncryptionKey
	// node is the manager's record of this host; nil before it has come.
	node *api.Node
}

// joining is what a host needs that is in no swarm yet.
type joining struct{ manager, token string }

func (s settings) certificate() string {
	return filepath.Join(s.folder, "certificates", "swarm-node.crt")
}

// run takes part in a swarm until ctx is done. Containers keep their addresses then, and the next run goes on.
func (s settings) run(ctx context.Context, join joining) error {
	_, err := os.Stat(s.certificate())
	switch joined := err == nil; {
	case joined && join.token != "":
		return errors.New("this host is already in a swarm: reconnect with `dnet-swarm run`, or leave with `dnet-swarm leave`")
	case !joined && join.token == "":
		return errors.New("this host is not in a swarm: join one with `dnet-swarm join`")
	}
	h := &host{log: s.logger(), news: make(chan struct{}, 1), freed: make(chan struct{}, 1), left: make(chan struct{})}
	if h.address, err = s.own(); err != nil {
		return err
	}
	if h.name, err = os.Hostname(); err != nil {
		return err
	}
	if h.daemon, err = client.New(s.daemon); err != nil {
		return err
	}
	defer h.daemon.Close() //nolint:errcheck // it only drops connections
	listener, err := socket.Listen(s.socket)
	if err != nil {
		return err
	}
	defer listener.Close() //nolint:errcheck // it was closed by the server
	if err := os.MkdirAll(s.folder, 0o700); err != nil {
		return err
	}
	known := []api.Peer{{Addr: withPort(join.manager)}}
	if join.manager == "" {
		if known, err = s.knownManagers(); err != nil {
			return err
		}
	}
	ctx = quiet(ctx, h.log)
	h.managers, h.managersFile = newManagers(known...), filepath.Join(s.folder, managersFile)
	if _, err := h.peers(); err != nil { // who is killed now finds them again
		return err
	}
	security, stop, err := s.enter(ctx, join, h.managers)
	if err != nil {
		return err
	}
	defer stop() //nolint:errcheck // it only ends what watches the certificate
	return s.serve(ctx, h, security, listener)
}

// serve takes part, and answers the daemon, until ctx is done or the host has left.
func (s settings) serve(ctx context.Context, h *host, security *ca.SecurityConfig, listener net.Listener) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var group sync.WaitGroup
	for _, do := range []func(context.Context){h.follow, h.compareAlways} {
		group.Go(func() { do(ctx) })
	}
	group.Go(func() {
		select {
		case <-h.left:
			cancel()
		case <-ctx.Done():
		}
	})
	group.Go(func() {
		if err := h.answer(ctx, listener); err != nil {
			h.log.Error("the daemon cannot ask for networks any more", "error", err)
			cancel()
		}
	})
	err := s.take(ctx, h, security)
	asked := ctx.Err() != nil
	cancel()
	group.Wait()
	select {
	case <-h.left:
		h.log.Info("this host has left the swarm")
		return s.forget()
	default:
	}
	if asked {
		return nil
	}
	return fmt.Errorf("connect to the swarm: %w", err)
}

// answer answers the daemon until ctx is done.
func (h *host) answer(ctx context.Context, listener net.Listener) error {
	server := &http.Server{Handler: h.handler(), ReadTimeout: attachTime, ErrorLog: slog.NewLogLogger(h.log.Handler(), slog.LevelDebug)}
	stop := context.AfterFunc(ctx, func() {
		end, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = server.Shutdown(end) // what is under way then is cut short
	})
	defer stop()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// managerPort is where managers listen unless `docker swarm init` says otherwise.
const managerPort = "2377"

// withPort adds the usual port to the address of a manager.
func withPort(manager string) string {
	if _, _, err := net.SplitHostPort(manager); err == nil || manager == "" {
		return manager
	}
	return net.JoinHostPort(manager, managerPort)
}

// wake has the daemon told soon.
func (h *host) wake() {
	select {
	case h.news <- struct{}{}:
	default: // it is due already
	}
}

// tellEach is how often the daemon is told what there is, so that one that has started again knows.
const tellEach = 2 * time.Second

// follow keeps the daemon up to date.
func (h *host) follow(ctx context.Context) {
	ticker := time.NewTicker(tellEach)
	defer ticker.Stop()
	var logged string
	for {
		select {
		case <-ctx.Done():
			return
		case <-h.left:
			return
		case <-h.news:
		case <-ticker.C:
		}
		err := h.tell(ctx)
		if text := fmt.Sprint(err); err != nil && text != logged && ctx.Err() == nil {
			h.log.Error("cannot notify the daemon of the swarm; retrying", "error", err)
			logged = text
		} else if err == nil {
			logged = ""
		}
	}
}

// tell says to the daemon where the swarm is, and by which keys it encrypts.
func (h *host) tell(ctx context.Context) error {
	h.mu.Lock()
	body, node := httpapi.ClusterManager{Plugin: plugin, Address: h.address}, h.node
	for _, key := range h.keys {
		one := httpapi.ClusterKey{Time: key.LamportTime, Secret: key.Key}
		switch key.Subsystem {
		case gossip:
			body.Keys = append(body.Keys, one)
		case ipsec:
			body.NetworkKeys = append(body.NetworkKeys, one)
		}
	}
	h.mu.Unlock()
	peers, err := h.peers()
	if err != nil {
		return err
	}
	for _, peer := range peers {
		if at, err := netip.ParseAddrPort(peer.Addr); err == nil {
			body.Managers = append(body.Managers, at.Addr().Unmap())
		}
	}
	if node == nil || len(body.Keys) == 0 || len(body.Managers) == 0 {
		return nil // the manager has not said them yet
	}
	body.Port, body.Ingress = uint16(node.VXLANUDPPort), ingressOf(node) //nolint:gosec // the manager has checked the port
	slices.SortFunc(body.Managers, netip.Addr.Compare)
	body.Managers = slices.Compact(body.Managers)
	if !body.Address.IsValid() {
		if body.Address, err = addressToward(body.Managers[0]); err != nil {
			return err
		}
	}
	h.telling.Lock()
	defer h.telling.Unlock()
	if h.ended {
		return nil
	}
	if err = h.daemon.SetClusterManager(ctx, body); err == nil {
		h.told.Do(func() { h.log.Info("this host is in the swarm", "address", body.Address, "managers", body.Managers) })
	}
	return err
}

// addressToward returns this host's address on the way to another one. Nothing is sent.
func addressToward(other netip.Addr) (netip.Addr, error) {
	conn, err := net.Dial("udp", netip.AddrPortFrom(other, 9).String())
	if err != nil {
		return netip.Addr{}, err
	}
	defer conn.Close() //nolint:errcheck // nothing was sent
	own, err := netip.ParseAddrPort(conn.LocalAddr().String())
	return own.Addr().Unmap(), err
}
