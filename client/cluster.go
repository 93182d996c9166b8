package client

import (
	"context"
	"io"
	"math"
	"net/http"
	"time"

	"github.com/docker/libnetwork/httpapi"
)

// CreateCluster creates a cluster on the daemon's host. It returns the address and token that other hosts need to join.
func (c *Client) CreateCluster(ctx context.Context, r httpapi.ClusterCreate) (httpapi.ClusterInvitation, error) {
	return ask[httpapi.ClusterInvitation](ctx, c, post(r, "cluster"))
}

// JoinCluster joins the daemon's host to an existing cluster.
func (c *Client) JoinCluster(ctx context.Context, r httpapi.ClusterJoin) (httpapi.ClusterJoined, error) {
	return ask[httpapi.ClusterJoined](ctx, c, post(r, "cluster", "join"))
}

// InviteHosts creates a token with which other hosts can join the cluster. The token expires after the given duration,
// rounded up to whole seconds. Zero means one hour.
func (c *Client) InviteHosts(ctx context.Context, life time.Duration) (httpapi.ClusterInvitation, error) {
	return ask[httpapi.ClusterInvitation](ctx, c, post(httpapi.ClusterInvite{Seconds: int(math.Ceil(life.Seconds()))}, "cluster", "tokens"))
}

// InviteWorkers is like InviteHosts, but hosts that join with the token become workers. A worker may write only its own
// records in the cluster store.
func (c *Client) InviteWorkers(ctx context.Context, life time.Duration) (httpapi.ClusterInvitation, error) {
	asked := httpapi.ClusterInvite{Seconds: int(math.Ceil(life.Seconds())), Role: httpapi.RoleWorker}
	return ask[httpapi.ClusterInvitation](ctx, c, post(asked, "cluster", "tokens"))
}

// RecoverCluster makes the daemon's host the only etcd member of a cluster that has lost quorum, using its etcd data
// or its standby backup.
func (c *Client) RecoverCluster(ctx context.Context) (httpapi.ClusterRecovered, error) {
	return ask[httpapi.ClusterRecovered](ctx, c, post(nil, "cluster", "recover"))
}

// RevokeTokens invalidates the join tokens. Hosts that have already joined are not affected.
func (c *Client) RevokeTokens(ctx context.Context) error {
	return c.execute(ctx, remove("cluster", "tokens"))
}

// RotateKeys asks all hosts in the cluster to replace their keys for encrypted networks. It does not wait; call Hosts
// to follow the progress.
func (c *Client) RotateKeys(ctx context.Context) (httpapi.ClusterRotation, error) {
	return ask[httpapi.ClusterRotation](ctx, c, post(nil, "cluster", "keys"))
}

// WaitCluster waits until every live host has applied all that the cluster store held at the call, and has no background
// work left. Outside a cluster it waits for the daemon's host. A zero timeout means 30 s.
//
// The error names the hosts that are not done, and why. Its kind is Timeout, or Unsupported if all of them run an earlier
// release, or Unavailable if the store has no quorum.
func (c *Client) WaitCluster(ctx context.Context, timeout time.Duration) (httpapi.ClusterWaited, error) {
	r := post(nil, "cluster", "wait")
	if timeout != 0 {
		r = r.where("timeout", timeout.String())
	}
	return ask[httpapi.ClusterWaited](ctx, c, r)
}

// BackupCluster writes a backup of the cluster, which ClusterCreate.Backup can restore. The backup contains the
// cluster's secrets.
func (c *Client) BackupCluster(ctx context.Context, to io.Writer) error {
	r := get("cluster", "backup")
	r.accept = "application/octet-stream"
	return c.copy(ctx, r, to)
}

// LeaveCluster removes the daemon's host from its cluster. Unless force is true, it fails while the cluster still needs
// the host, for example because the host runs the only etcd member and other hosts remain.
func (c *Client) LeaveCluster(ctx context.Context, force bool) (httpapi.ClusterLeft, error) {
	return ask[httpapi.ClusterLeft](ctx, c, remove("cluster").forced(force))
}

// DisconnectAndLeaveCluster is like LeaveCluster without force, except that it disconnects the host's containers from the
// cluster's networks instead of failing. Another host takes over its services.
func (c *Client) DisconnectAndLeaveCluster(ctx context.Context) (httpapi.ClusterLeft, error) {
	return ask[httpapi.ClusterLeft](ctx, c, remove("cluster").where("disconnect", "true"))
}

// InspectClusterBackup checks the backup at a path on the daemon's host, and describes it. It changes nothing.
func (c *Client) InspectClusterBackup(ctx context.Context, path string) (httpapi.ClusterBackup, error) {
	return ask[httpapi.ClusterBackup](ctx, c, post(httpapi.ClusterBackupInspect{Backup: path}, "cluster", "backup", "inspect"))
}

// ClusterReach asks all hosts to test their connectivity to each other. It can take several seconds.
func (c *Client) ClusterReach(ctx context.Context) (httpapi.ClusterReach, error) {
	return ask[httpapi.ClusterReach](ctx, c, get("cluster", "reach"))
}

// SetClusterManager joins the daemon's host to an externally managed cluster, such as a Docker Swarm. The calling
// program must already have joined that cluster on the host's behalf. The call is idempotent, and must be repeated
// after the daemon restarts.
func (c *Client) SetClusterManager(ctx context.Context, r httpapi.ClusterManager) error {
	return c.execute(ctx, request{method: http.MethodPut, path: []string{"cluster", "manager"}, body: r})
}

// EndClusterManager removes the daemon's host from the externally managed cluster, and deletes that cluster's networks
// on this host. It fails if containers are attached to those networks. With force set, it disconnects the containers
// instead.
func (c *Client) EndClusterManager(ctx context.Context, force bool) error {
	return c.execute(ctx, remove("cluster", "manager").forced(force))
}
