package httpserver

import (
	"context"
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// Membership manages the host's membership of a cluster with the built-in etcd.
type Membership interface {
	Create(ctx context.Context, asked httpapi.ClusterCreate) (httpapi.ClusterInvitation, error)
	Join(ctx context.Context, asked httpapi.ClusterJoin) (httpapi.ClusterJoined, error)
	// Invite creates a join token. A zero life selects the default lifetime.
	Invite(ctx context.Context, life time.Duration, worker bool) (httpapi.ClusterInvitation, error)
	// Recover makes this host the only etcd member of a cluster without quorum.
	Recover(ctx context.Context) (httpapi.ClusterRecovered, error)
	// Revoke invalidates all join tokens.
	Revoke() error
	Leave(ctx context.Context, force bool) (httpapi.ClusterLeft, error)
	// DisconnectAndLeave is Leave without force, except that it disconnects this host's containers instead of refusing.
	DisconnectAndLeave(ctx context.Context) (httpapi.ClusterLeft, error)
	// InspectBackup describes the backup at a path on this host.
	InspectBackup(ctx context.Context, path string) (httpapi.ClusterBackup, error)
	// Backup writes a backup from which the cluster can be restored.
	Backup(ctx context.Context, to io.Writer) error
	// Expel removes the host with the given address from the cluster. It removes that host's etcd member, if it has
	// one, and calls the remove callback to remove the host itself.
	Expel(ctx context.Context, host netip.Addr, remove func(context.Context) error) error
	// OpenStream connects to the host with an ID, which must make the same call for this host, with the same ticket.
	OpenStream(ctx context.Context, hostID, ticket string) (net.Conn, error)
	// Members returns the addresses of the etcd members, or nil outside a cluster.
	Members() []netip.Addr
	// MemberStates returns the values of httpapi.Host.Etcd, by address.
	MemberStates(ctx context.Context) map[netip.Addr]string
}

func clusterRoutes() []route {
	return []route{
		{
			method: "POST", path: "/cluster", summary: "create a cluster on this host; returns what other hosts need to join",
			in: body[httpapi.ClusterCreate], optional: true, out: httpapi.ClusterInvitation{}, status: 201, handle: (*Server).createCluster,
		},
		{
			method: "DELETE", path: "/cluster", summary: "leave the cluster; with force also if this host is still needed there",
			query: []parameter{
				param[bool]("force", "Leave even if the cluster still needs this host."),
				param[bool]("disconnect", "Disconnect this host's containers from the cluster's networks, but fail if the cluster needs this host."),
			},
			out: httpapi.ClusterLeft{}, status: 200, handle: (*Server).leaveCluster,
		},
		{
			method: "POST", path: "/cluster/join", summary: "join the cluster of another host",
			in: body[httpapi.ClusterJoin], out: httpapi.ClusterJoined{}, status: 200, handle: (*Server).joinCluster,
		},
		{
			method: "POST", path: "/cluster/tokens", summary: "create a time-limited join token",
			in: body[httpapi.ClusterInvite], optional: true, out: httpapi.ClusterInvitation{}, status: 201, handle: (*Server).inviteHost,
		},
		{
			method: "POST", path: "/cluster/keys", summary: "rotate the keys for encrypted networks on all hosts; /hosts shows the progress",
			out: httpapi.ClusterRotation{}, status: 202, handle: (*Server).rotateKeys,
		},
		{
			method: "POST", path: "/cluster/recover", summary: "make this host the only etcd member of a cluster that has lost quorum",
			out: httpapi.ClusterRecovered{}, status: 200, handle: (*Server).recoverCluster,
		},
		{
			method: "POST", path: "/cluster/wait", summary: "wait until all live hosts have applied the cluster's state; the error names those that have not",
			query: []parameter{param[string]("timeout", `How long to wait, as in "2m". The default is 30s, and the maximum 24h.`)},
			out:   httpapi.ClusterWaited{}, status: 200, handle: (*Server).waitCluster,
		},
		{method: "GET", path: "/cluster/reach", summary: "measure which hosts reach each other's containers", out: httpapi.ClusterReach{}, status: 200, handle: (*Server).clusterReach},
		{method: "GET", path: "/cluster/backup", summary: "back up the cluster state, including its secrets", status: 200, stream: (*Server).backupCluster, content: "application/octet-stream"},
		{
			method: "POST", path: "/cluster/backup/inspect", summary: "check a backup on the daemon's host, and describe it; changes nothing",
			in: body[httpapi.ClusterBackupInspect], out: httpapi.ClusterBackup{}, status: 200, handle: (*Server).inspectBackup,
		},
		{
			method: "PUT", path: "/cluster/manager", summary: "take part in a managed cluster, such as a Docker Swarm, that the client has joined; idempotent",
			in: body[httpapi.ClusterManager], status: 200, handle: (*Server).setManager,
		},
		{
			method: "DELETE", path: "/cluster/manager", summary: "leave the managed cluster; with force even while containers are on its networks",
			query:  []parameter{param[bool]("force", "Disconnect the containers that are on the cluster's networks.")},
			status: 200, handle: (*Server).endManager,
		},
		{method: "DELETE", path: "/cluster/tokens", summary: "revoke the join tokens issued by this host; joined hosts are not affected", status: 200, handle: (*Server).revokeTokens},
	}
}

func (s *Server) membership() (Membership, error) {
	if s.Membership == nil {
		return nil, cnm.E("", cnm.Unsupported, errors.New("this program runs no cluster store; use a daemon"))
	}
	return s.Membership, nil
}

// newMembership is like membership, for creating or joining a cluster. It fails if the host is in a managed cluster
// such as a swarm.
func (s *Server) newMembership() (Membership, error) {
	if s.engine.Cluster().Managed() {
		return nil, cnm.E("", cnm.Forbidden, errors.New("this host is in a managed cluster, such as a Docker Swarm; leave that first: dnet-swarm leave"))
	}
	return s.membership()
}

func (s *Server) createCluster(r *request) (any, error) {
	m, err := s.newMembership()
	if err != nil {
		return nil, err
	}
	return reply(m.Create(r.Context(), *r.body.(*httpapi.ClusterCreate)))
}

func (s *Server) joinCluster(r *request) (any, error) {
	m, err := s.newMembership()
	if err != nil {
		return nil, err
	}
	return reply(m.Join(r.Context(), *r.body.(*httpapi.ClusterJoin)))
}

func (s *Server) inviteHost(r *request) (any, error) {
	m, err := s.membership()
	if err != nil {
		return nil, err
	}
	asked := r.body.(*httpapi.ClusterInvite)
	seconds := asked.Seconds
	if seconds < 0 || seconds > math.MaxInt32 {
		return nil, invalid("seconds %d: want the token's lifetime, or 0 for the default", seconds)
	}
	if asked.Role != "" && asked.Role != httpapi.RoleAdministrator && asked.Role != httpapi.RoleWorker {
		return nil, invalid("role %q: want %q or %q", asked.Role, httpapi.RoleAdministrator, httpapi.RoleWorker)
	}
	return reply(m.Invite(r.Context(), time.Duration(seconds)*time.Second, asked.Role == httpapi.RoleWorker))
}

func (s *Server) recoverCluster(r *request) (any, error) {
	m, err := s.membership()
	if err != nil {
		return nil, err
	}
	return reply(m.Recover(r.Context()))
}

func (s *Server) revokeTokens(*request) (any, error) {
	m, err := s.membership()
	if err != nil {
		return nil, err
	}
	return nil, m.Revoke()
}

func (s *Server) backupCluster(r *request) error {
	m, err := s.membership()
	if err != nil {
		return err
	}
	out := &trackingWriter{w: r.w}
	if err := m.Backup(r.Context(), out); err != nil && out.any {
		s.Log.Error("write a backup", "error", err)
		panic(http.ErrAbortHandler) // so that the client notices the backup is incomplete
	} else if err != nil {
		return err
	}
	return nil
}

func (s *Server) inspectBackup(r *request) (any, error) {
	m, err := s.membership()
	if err != nil {
		return nil, err
	}
	path := r.body.(*httpapi.ClusterBackupInspect).Backup
	if path == "" {
		return nil, invalid("backup: want the path of a backup on the daemon's host")
	}
	return reply(m.InspectBackup(r.Context(), path))
}

// trackingWriter is a response writer that records whether anything has been written.
type trackingWriter struct {
	w   http.ResponseWriter
	any bool
}

// Write writes to the response, and sets the Content-Type header on the first call.
func (b *trackingWriter) Write(text []byte) (int, error) {
	if !b.any {
		b.any = true
		b.w.Header().Set("Content-Type", "application/octet-stream")
	}
	return b.w.Write(text)
}

func (s *Server) leaveCluster(r *request) (any, error) {
	force, err := r.flag("force")
	if err != nil {
		return nil, err
	}
	disconnect, err := r.flag("disconnect")
	if err != nil {
		return nil, err
	}
	m, err := s.membership()
	if err != nil {
		return nil, err
	}
	if disconnect && !force {
		return reply(m.DisconnectAndLeave(r.Context()))
	}
	return reply(m.Leave(r.Context(), force))
}

// reply converts a typed result and error to a handler's return values.
func reply[T any](out T, err error) (any, error) {
	if err != nil {
		return nil, err
	}
	return out, nil
}
