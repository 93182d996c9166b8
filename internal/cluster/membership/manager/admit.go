package manager

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/cluster/membership/members"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/backoff"
)

// This file has the checks that the join server makes before it admits a host.

// tunnelTimeout is how long to wait for a WireGuard peer to answer a packet. A live peer sends a keepalive after at
// most 10 s (WireGuard's KEEPALIVE_TIMEOUT).
const tunnelTimeout = 15 * time.Second

// checkRolesEnforced returns an error unless all voting etcd members enforce the restrictions of the worker role.
// Non-voting members (learners) need no check, for two reasons. They serve no writes, and the leader removes learners
// of an older release once the cluster has a worker.
func (c *clusterClient) checkRolesEnforced(ctx context.Context) error {
	host, access := c.current.Credentials()
	if host == nil {
		return errOutside
	}
	client, err := members.Open(host, access)
	if err != nil {
		return err
	}
	defer client.Close()
	all, err := client.List(ctx)
	if err != nil {
		return err
	}
	var voters []netip.AddrPort
	for _, member := range all {
		if !member.Learner {
			voters = append(voters, storeEndpoint(member.Address))
		}
	}
	return members.Enforced(ctx, voters, access)
}

// checkNATSupported returns an error unless all hosts run a release with NAT traversal.
func (c *clusterClient) checkNATSupported() error {
	t, err := c.table()
	if err != nil {
		return err
	}
	if old := t.Legacy(); len(old) > 0 {
		return cnm.E("", cnm.Forbidden, fmt.Errorf("this host is behind NAT, which hosts older than 0.3.0 cannot reach; upgrade %s", strings.Join(old, ", ")))
	}
	return nil
}

// checkFormat returns an error if the cluster uses options that a joining host would misread. The format parameter is
// the highest record format version that the joining host supports.
func (c *clusterClient) checkFormat(format int) error {
	t, err := c.table()
	if err != nil {
		return err
	}
	return t.AdmitsFormat(format)
}

// tunnelAnswers reports whether another host's WireGuard link answers. The link answers even while that host's daemon
// is stopped.
func (c *clusterClient) tunnelAnswers(ctx context.Context, id string) bool {
	table, err := c.table()
	if err != nil {
		return false
	}
	e := c.engine()
	before := e.Received(ctx)
	var keys []cluster.PublicKey
	var addresses []netip.Addr
	for address, peer := range table.Peers() {
		if _, linked := before[peer.Key]; linked && peer.Node == id {
			keys, addresses = append(keys, peer.Key), append(addresses, address)
		}
	}
	for end := time.Now().Add(tunnelTimeout); len(keys) > 0 && time.Now().Before(end); {
		_ = e.Discard(ctx, addresses) // send a datagram through the tunnel; a send error just means that no answer arrives
		if backoff.Sleep(ctx, time.Second) != nil {
			return false
		}
		now := e.Received(ctx)
		if slices.ContainsFunc(keys, func(key cluster.PublicKey) bool { return now[key] > before[key] }) {
			return true
		}
	}
	return false
}
