package httpserver

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/agent"
	"github.com/docker/libnetwork/internal/cluster/hoststate"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
)

func (s *Server) listHosts(r *request) (any, error) {
	hosts, err := s.reachHosts(r, true)
	out := []httpapi.Host{}
	var members map[netip.Addr]string
	if s.Membership != nil && err == nil {
		members = s.Membership.MemberStates(r.Context())
	}
	logins := s.readLogins()
	for _, h := range hosts {
		h.Etcd = members[h.Address]
		h.Login = logins[h.ID]
		out = append(out, h.Host)
	}
	return reply(out, err)
}

func (s *Server) readLogins() map[string]string {
	if s.Logins == nil {
		return nil
	}
	return s.Logins()
}

// spellLogin returns the names that an SSH login gives a host: the login itself, and its HOST without a user or a port.
func spellLogin(login string) []string {
	if login == "" {
		return nil
	}

	name := login[strings.IndexByte(login, '@')+1:]
	if withoutPort, _, err := net.SplitHostPort(name); err == nil {
		name = withoutPort
	}
	return []string{login, name}
}

// clusterReach measures the connectivity between all hosts of the cluster.
func (s *Server) clusterReach(r *request) (any, error) {
	hosts, err := s.reachHosts(r, false)
	if err != nil {
		return nil, err
	}
	if s.Reach == nil {
		return nil, missing("reach")
	}
	// A measurement involves all hosts, so concurrent clients share one.
	s.reach.Lock()
	defer s.reach.Unlock()
	if time.Since(s.reach.at) > reachFor {
		last, err := s.Reach(context.WithoutCancel(r.Context()), hosts)
		if err != nil {
			return nil, err
		}
		s.reach.last, s.reach.at = last, time.Now()
	}
	return s.reach.last, nil
}

// reachFor is how long a reachability result is cached.
const reachFor = 500 * time.Millisecond

// reached caches the latest measurement of the connectivity between the cluster's hosts.
type reached struct {
	sync.Mutex
	last httpapi.ClusterReach
	at   time.Time
}

// readHosts returns the hosts in the cluster store. If lastView is true and the store is unreachable, it returns the
// hosts from this host's cached copy instead, and the stale result is true.
func (s *Server) readHosts(ctx context.Context, lastView bool) (hosts []engine.ClusterHost, stale bool, err error) {
	if shared := s.engine.Shared; !lastView || shared == nil || !shared.NoQuorum() {
		if hosts, err = s.engine.Cluster().Hosts(ctx); !lastView || !errors.Is(err, cnm.Unavailable) {
			return hosts, false, err
		}
	}
	if hosts = s.engine.Shared.LastHosts(); hosts == nil {
		return s.readHosts(ctx, false)
	}
	return hosts, true, nil
}

// statesOf returns the state of each of the listed hosts, by ID. The stale parameter is true if the cluster store is
// unreachable; this host is then reported as having no quorum.
func (s *Server) statesOf(hosts []engine.ClusterHost, stale bool) map[string]hoststate.State {
	peers, out := make(map[string]agent.Peer), make(map[string]hoststate.State)
	for _, p := range s.engine.Agent.Peers() {
		peers[p.ID] = p
	}
	outage := s.engine.Shared.Outage()
	for _, h := range hosts {
		p := peers[h.ID]
		p.Seen = h.Seen // the list also has hosts without a valid record, and heartbeats from before this daemon's start
		out[h.ID] = hoststate.Of(p, outage)
	}
	own := hoststate.State{Status: httpapi.HostUp, Daemon: httpapi.DaemonRunning}
	if stale {
		own.Status = httpapi.HostNoQuorum
	}
	out[s.engine.ID()] = own
	return out
}

// reachHosts returns the cluster's hosts in API form, with their networks. If lastView is true, it falls back to cached
// records when the store is unreachable.
func (s *Server) reachHosts(r *request, lastView bool) ([]httpapi.ReachHost, error) {
	hosts, stale, err := s.readHosts(r.Context(), lastView)
	if err != nil {
		return nil, err
	}
	states := s.statesOf(hosts, stale)
	var keepers []netip.Addr
	if s.Membership != nil {
		keepers = s.Membership.Members()
	}
	v, out := s.engine.View(), []httpapi.ReachHost{}
	for _, h := range hosts {
		networks := []string{}
		for _, id := range h.Networks {
			if n := v.Network(id); n != nil {
				networks = append(networks, n.Name)
			}
		}
		slices.Sort(networks)
		out = append(out, httpapi.ReachHost{Networks: networks, Host: httpapi.Host{
			ID: h.ID, Name: h.Name, Address: h.Address, Seen: h.Seen, Endpoints: h.Endpoints,
			Rotation: h.Rotation, Keys: len(h.Keys), Waits: h.Waits,
			Store: slices.Contains(keepers, h.Address), Self: h.ID == s.engine.ID(), Format: h.Reads, Release: h.AnnouncedRelease(),
			Status: states[h.ID].Status, Daemon: states[h.ID].Daemon, NAT: h.Reach != nil && h.Reach.NAT, MTU: h.MTU, Worker: h.Restricted,
		}})
		if len(h.Subnets) > 0 {
			out[len(out)-1].Subnets = &h.Subnets
		}
	}
	s.addPaths(out, hosts)
	s.addFloating(out)
	return out, nil
}

// addPaths records in out how this host reaches each other host (directly, through a relay, or not at all), and the
// path MTU to each host.
func (s *Server) addPaths(out []httpapi.ReachHost, hosts []engine.ClusterHost) {
	var paths map[string]cluster.Path
	if site := s.engine.Config.Site; site != nil {
		paths = site.Status().Paths
	}
	mtus := s.engine.PathMTUs()
	for i, h := range hosts {
		out[i].PathMTU = mtus[h.ID]
		path, steered := paths[h.ID]
		if !steered && len(h.Keys) > 0 {
			path.Endpoint = h.Keys[0].Endpoint
		}
		switch to := &out[i].Host; {
		case to.Self || len(h.Keys) == 0:
		case path.Endpoint.IsValid():
			to.Path, to.Endpoint = httpapi.PathDirect, path.Endpoint
		case path.Relay == "":
			to.Path = httpapi.PathNone
		default:
			to.Path, to.Relay = httpapi.PathRelayed, cluster.ShortNode(path.Relay)
			if at := slices.IndexFunc(hosts, func(relay engine.ClusterHost) bool { return relay.ID == path.Relay }); at >= 0 {
				to.Relay = hosts[at].Name
			}
		}
	}
}

func (s *Server) rotateKeys(r *request) (any, error) {
	number, err := s.engine.Cluster().RotateKeys(r.Context())
	return reply(httpapi.ClusterRotation{Number: number}, err)
}

func (s *Server) removeHost(r *request) (any, error) {
	force, err := r.flag("force")
	if err != nil {
		return nil, err
	}
	hosts, err := s.engine.Cluster().Hosts(r.Context())
	if err != nil {
		return nil, err
	}
	logins := s.readLogins()
	namesOf := func(h engine.ClusterHost) []string { // find's messages show the first or the last name
		return slices.Concat([]string{h.Name}, spellLogin(logins[h.ID]), []string{h.Name})
	}
	h, err := find("host", r.PathValue("host"), hosts, func(h engine.ClusterHost) string { return h.ID }, namesOf)
	if err != nil {
		return nil, err
	}
	remove := func(ctx context.Context) error { return s.engine.Cluster().RemoveHost(ctx, h, force) }
	if s.Membership != nil && s.engine.Cluster().MayRemove(h, force) == nil {
		member := h.Address
		if h.Restricted { // remove no etcd member for a worker: it may have published a member's address as its own
			member = netip.Addr{}
		}
		return nil, s.Membership.Expel(r.Context(), member, remove)
	}
	return nil, remove(r.Context())
}
