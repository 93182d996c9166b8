package server

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/netns"
	"github.com/docker/libnetwork/internal/kernel/process"
	"github.com/docker/libnetwork/internal/netstate"
)

// connectionKey is the context key for a request's connection.
type connectionKey struct{}

// withConnection stores the connection in its context. It serves as http.Server.ConnContext.
func withConnection(ctx context.Context, conn net.Conn) context.Context {
	return context.WithValue(ctx, connectionKey{}, conn)
}

// caller is the Docker daemon process that sent a request.
type caller struct {
	// root is the path of the Docker daemon's root directory as seen from this process, /proc/PID/root.
	root    string
	started time.Time
}

// ticks is the number of clock ticks per second in /proc (USER_HZ, time(7)).
const ticks = 100

// callerOf returns the process that sent the request. It returns Unsupported if the connection does not reveal that,
// for example if Docker is outside this process's PID namespace.
func callerOf(ctx context.Context) (caller, error) {
	unknown := cnm.E("look for the engine", cnm.Unsupported, errors.New("cannot identify the connection's peer process"))
	conn, ok := ctx.Value(connectionKey{}).(*net.UnixConn)
	if !ok {
		return caller{}, unknown
	}
	p, err := process.Peer(conn)
	if err != nil {
		return caller{}, err
	}
	out := caller{root: filepath.Join("/proc", strconv.Itoa(p.PID), "root")}
	if err := p.Close(); err != nil {
		return caller{}, err
	}
	text, err := os.ReadFile("/proc/uptime")
	if err != nil {
		return caller{}, unknown
	}
	first, _, _ := strings.Cut(string(text), " ")
	uptime, err := strconv.ParseFloat(first, 64)
	if err != nil {
		return caller{}, unknown
	}
	age := uptime - float64(p.Start)/ticks
	out.started = time.Now().Add(-time.Duration(age * float64(time.Second)))
	return out, nil
}

// alive reports whether a network namespace exists. The key parameter is the namespace's path, as Docker sees the file
// system. alive returns true if it cannot tell.
func (c caller) alive(key string) bool {
	if key == "" {
		return true
	}
	// Resolve the path, including its symbolic links, under Docker's root directory. If we run as a Docker managed
	// plugin, our /var/run is not Docker's.
	alive, err := netns.AliveIn(c.root, key)
	return alive || err != nil
}

// sweep removes the endpoints that a killed Docker daemon left behind. An endpoint counts as left behind if it predates
// the Docker process that is now calling the plugin, and its container's namespace is gone. When Docker restarts, it
// forgets such endpoints without telling plugins, and considers their addresses and ports free.
func (s *Server) sweep(ctx context.Context) {
	c, err := callerOf(ctx)
	if err != nil {
		s.Log.Debug("keeping resources left by a previous engine", "plugin", s.Name, "error", err)
		return
	}
	s.sweepFor(ctx, c)
}

// sweepFor removes each endpoint that is older than the calling Docker daemon process and whose container is dead.
func (s *Server) sweepFor(ctx context.Context, c caller) {
	links, err := s.hostLinks()
	if err != nil {
		s.Log.Error("look for resources left by a previous engine", "plugin", s.Name, "error", err)
		return
	}
	v := s.controller.View()
	for _, rec := range v.Endpoints() {
		if rec.Labels[LabelPlugin] != s.Name || !rec.Created.Before(c.started) {
			continue
		}
		// Keep the endpoint if its veth pair is still connected, which shows that the container is alive. That evidence
		// is valid only if the container does not use our DNS server (DisableResolution). The server's sockets would
		// keep the namespace and the veth pair in existence after the container died.
		if rec.DisableResolution && connected(rec, s.controller.Parts(rec.Owner()), links) {
			continue
		}
		if sb := v.Sandbox(rec.SandboxID); sb != nil {
			key, _ := sb.Labels[LabelKey].(string)
			if !sb.Created.Before(c.started) || c.alive(key) {
				continue
			}
		}
		if err := s.abandon(ctx, rec); err != nil {
			s.Log.Error("remove resources left by a previous engine", "plugin", s.Name, "endpoint", rec.Name, "error", err)
			continue
		}
		s.Log.Info("removed resources left by a previous engine", "plugin", s.Name, "endpoint", rec.Name, "network", rec.NetworkID)
	}
}

// sweeping runs an operation, and retries it once if it fails with an Exists error. Before the retry, it removes the
// endpoints that a killed Docker daemon left behind. The cleanup at plugin activation can miss such endpoints, because
// a container's namespace may take a moment to disappear.
func (s *Server) sweeping(ctx context.Context, do func() error) error {
	err := do()
	if !errors.Is(err, cnm.Exists) {
		return err
	}
	s.sweep(ctx)
	return do()
}

// hostLinks returns the names of the host's links.
func (s *Server) hostLinks() (map[string]bool, error) {
	host, err := netns.Open(s.controller.Config.HostNamespace)
	if err != nil {
		return nil, err
	}
	names := make(map[string]bool)
	err = host.Do(func() error {
		all, err := net.Interfaces()
		for _, one := range all {
			names[one.Name] = true
		}
		return err
	})
	return names, errors.Join(err, host.Close())
}

// connected reports whether an endpoint's veth pair has one end on the host and the other in a container. If so, the
// container's namespace still exists. The result is false until Docker has moved the container's end off the host.
func connected(rec *cnm.Endpoint, parts []netstate.Part, links map[string]bool) bool {
	for _, part := range parts {
		for _, link := range part.Links {
			if part.Namespace == "" && links[link.Name] && !links[rec.Interface] {
				return true
			}
		}
	}
	return false
}

// abandon deletes an endpoint that Docker has forgotten. It also releases the endpoint's addresses, because Docker will
// never ask for their release.
func (s *Server) abandon(ctx context.Context, rec *cnm.Endpoint) error {
	release, err := s.locks.Acquire(ctx, "endpoint "+rec.Name)
	if err != nil {
		return err
	}
	defer release()
	ctx = context.WithoutCancel(ctx)
	n, err := s.network(ctx, cmp.Or(rec.Labels[LabelNetwork], rec.NetworkID))
	if err != nil {
		return ignoreNotFound(err)
	}
	if err := s.removeEndpoint(ctx, rec); err != nil {
		return err
	}
	return s.releaseLeases(ctx, n, rec)
}

// releaseLeases releases the endpoint's addresses if they came from this plugin's IPAM driver, that is, if the
// network's subnet is one of that driver's pools.
func (s *Server) releaseLeases(ctx context.Context, n *engine.Network, rec *cnm.Endpoint) error {
	if s.Leases == nil {
		return nil
	}
	pools, err := s.Leases.List(ctx)
	if err != nil {
		return err
	}
	var errs []error
	for _, pool := range pools {
		for _, has := range []struct {
			address netip.Addr
			pool    string
		}{{rec.IPv4.Addr(), rec.Pool4}, {rec.IPv6.Addr(), rec.Pool6}} {
			if !hasSubnet(n, has.pool, pool.Prefix) {
				continue
			}
			for address, granted := range pool.Addresses {
				// If the address was allocated after this endpoint was created, Docker has already released it and
				// given it to another endpoint.
				if address == has.address && !granted.Granted.After(rec.Created) {
					errs = append(errs, ignoreNotFound(s.Leases.ReleaseAddress(ctx, pool.ID, address)))
				}
			}
		}
	}
	return errors.Join(errs...)
}

// hasSubnet reports whether the network has a pool with that ID and prefix.
func hasSubnet(n *engine.Network, poolID string, subnet netip.Prefix) bool {
	return slices.ContainsFunc(slices.Concat(n.Subnets4, n.Subnets6), func(s cnm.Subnet) bool {
		return s.Pool.ID == poolID && s.Pool.Prefix == subnet
	})
}
