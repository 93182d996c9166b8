package client

import (
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cnm"
)

// CreateCluster begins a cluster on the daemon's host. The answer lets other hosts join.
func (c *Client) CreateCluster(ctx context.Context, r httpapi.ClusterCreate) (httpapi.ClusterInvitation, error) {
	return ask[httpapi.ClusterInvitation](ctx, c, post(r, "cluster"))
}

// JoinCluster makes the daemon's host part of another host's cluster.
func (c *Client) JoinCluster(ctx context.Context, r httpapi.ClusterJoin) (httpapi.ClusterJoined, error) {
	return ask[httpapi.ClusterJoined](ctx, c, post(r, "cluster", "join"))
}

// InviteHosts makes a token that lets hosts join for some time, in whole seconds; zero means an hour.
func (c *Client) InviteHosts(ctx context.Context, life time.Duration) (httpapi.ClusterInvitation, error) {
	return ask[httpapi.ClusterInvitation](ctx, c, post(httpapi.ClusterInvite{Seconds: int(math.Ceil(life.Seconds()))}, "cluster", "tokens"))
}

// InviteWorkers is InviteHosts for hosts that may write only their own records.
func (c *Client) InviteWorkers(ctx context.Context, life time.Duration) (httpapi.ClusterInvitation, error) {
	asked := httpapi.ClusterInvite{Seconds: int(math.Ceil(life.Seconds())), Role: httpapi.RoleWorker}
	out, err := ask[httpapi.ClusterInvitation](ctx, c, post(asked, "cluster", "tokens"))
	if err == nil && out.Role != httpapi.RoleWorker {
		return httpapi.ClusterInvitation{}, cnm.E("invite workers", cnm.Unsupported, errors.New("the daemon is too old for roles; upgrade it"))
	}
	return out, err
}

// RecoverCluster makes the daemon's host the only etcd member of a cluster that has lost quorum, with the data that it has.
func (c *Client) RecoverCluster(ctx context.Context) (httpapi.ClusterRecovered, error) {
	return ask[httpapi.ClusterRecovered](ctx, c, post(nil, "cluster", "recover"))
}

// RevokeTokens makes all tokens worthless. Hosts that are in the cluster stay.
func (c *Client) RevokeTokens(ctx context.Context) error {
	return c.execute(ctx, remove("cluster", "tokens"))
}

// RotateKeys has all hosts that share the store replace their keys for encrypted networks. It does not wait for that: Hosts
// tells how far they are.
func (c *Client) RotateKeys(ctx context.Context) (httpapi.ClusterRotation, error) {
	return ask[httpapi.ClusterRotation](ctx, c, post(nil, "cluster", "keys"))
}

// BackupCluster writes what ClusterCreate.Backup takes. It holds the cluster's secrets.
func (c *Client) BackupCluster(ctx context.Context, to io.Writer) error {
	r := get("cluster", "backup")
	r.accept = "application/octet-stream"
	return c.copy(ctx, r, to)
}

// LeaveCluster ends the membership of the daemon's host. While it is still needed there, that is an error without
// force.
func (c *Client) LeaveCluster(ctx context.Context, force bool) (httpapi.ClusterLeft, error) {
	return ask[httpapi.ClusterLeft](ctx, c, remove("cluster").forced(force))
}

// ClusterReach has all hosts measure whom they reach, which takes up to some seconds.
func (c *Client) ClusterReach(ctx context.Context) (httpapi.ClusterReach, error) {
	return ask[httpapi.ClusterReach](ctx, c, get("cluster", "reach"))
}

// SetClusterManager makes the daemon's host part of a cluster with a manager, which the caller has joined. It may be called again at any
// time: what is as before stays as it is, and a daemon that has started again needs it.
func (c *Client) SetClusterManager(ctx context.Context, r httpapi.ClusterManager) error {
	return c.execute(ctx, request{method: http.MethodPut, path: []string{"cluster", "manager"}, body: r})
}

// EndClusterManager takes the daemon's host out of that cluster, with its networks. It is refused while containers are there, unless
// force is true: then they lose their connection.
func (c *Client) EndClusterManager(ctx context.Context, force bool) error {
	return c.execute(ctx, remove("cluster", "manager").forced(force))
}
