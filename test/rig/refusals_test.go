package rig_test

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// commands runs the cluster commands on one host, and returns only their errors.
type commands struct {
	*rig.Host
	c *rig.Cluster
}

func (h commands) init(address string) error {
	var asked httpapi.ClusterCreate
	if address != "" {
		asked.Address = netip.MustParseAddr(address)
	}
	_, err := h.Membership().Create(h.c.T.Context(), asked)
	return err
}

func (h commands) join(at, token string) error {
	_, err := h.Membership().Join(h.c.T.Context(), httpapi.ClusterJoin{Host: at, Token: token})
	return err
}

func (h commands) token() error {
	_, err := h.Membership().Invite(h.c.T.Context(), 0, false)
	return err
}

func (h commands) leave(force bool) error {
	_, err := h.Membership().Leave(h.c.T.Context(), force)
	return err
}

func invite(c *rig.Cluster, by *rig.Host, life time.Duration) httpapi.ClusterInvitation {
	c.T.Helper()
	invitation, err := by.Membership().Invite(c.T.Context(), life, false)
	must(c, err)
	return invitation
}

func wantRefusal(c *rig.Cluster, text string, err error) {
	c.T.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		c.T.Errorf("got %v, want an error with %q", err, text)
	}
}

// otherClustersToken returns a join token of a cluster that no longer runs.
func otherClustersToken(t *testing.T) (token string) {
	t.Helper()
	rig.RunDaemons(t, 1, func(c *rig.Cluster) {
		must(c, commands{c.Hosts()[0], c}.init("192.0.2.1"))
		token = invite(c, c.Hosts()[0], 0).Token
	})
	return token
}

// Each mistake that a new user makes with the cluster commands gets an error that says what to do.
func TestClusterRefuses(t *testing.T) {
	foreign := otherClustersToken(t)
	rig.RunDaemons(t, 2, func(c *rig.Cluster) {
		one, two := commands{c.Hosts()[0], c}, commands{c.Hosts()[1], c}
		wantRefusal(c, "in no cluster", one.token())
		wantRefusal(c, "in no cluster", one.leave(false))
		wantRefusal(c, "must be this host's", one.init("192.0.2.77"))
		wantRefusal(c, "other hosts cannot reach it", one.init("127.0.0.1"))
		release := one.Occupy(membership.StorePort)
		wantRefusal(c, "192.0.2.1:2387", one.init(""))
		release()
		must(c, one.init(""))
		line := invite(c, one.Host, 0)
		wantRefusal(c, "in a cluster already", one.init(""))
		wantRefusal(c, "in a cluster already", one.join("192.0.2.3:2389", foreign))

		short := invite(c, one.Host, time.Second)
		c.Advance(1100 * time.Millisecond)
		wantRefusal(c, "not valid, or has expired", two.join(short.Host, short.Token))
		wantRefusal(c, "for another cluster", two.join(line.Host, foreign))
		wantRefusal(c, "copy the whole line", two.join(line.Host, line.Token[:40]))
		wantRefusal(c, "nothing listens on port 2000", two.join("192.0.2.1:2000", line.Token))
		defer one.Occupy(2390)()
		wantRefusal(c, "does not accept join requests", two.join("192.0.2.1:2390", line.Token))
		must(c, one.Membership().Revoke())
		wantRefusal(c, "once its tokens have expired", two.join(line.Host, line.Token))
		invite(c, one.Host, 0)
		wantRefusal(c, "not valid, or has expired", two.join(line.Host, line.Token))
		wantRefusal(c, "in no cluster", two.leave(false)) // no attempt has left anything behind
		must(c, two.Join(c.T.Context(), one.Host))
		wantRefusal(c, "only etcd members issue join tokens; run this command on 192.0.2.1", two.token())
		wantRefusal(c, "have the other hosts leave first", one.leave(false))

		// The store is gone for good. A host that still needs it can leave, and create its own cluster.
		must(c, one.leave(true))
		if left, err := two.Membership().Leave(c.T.Context(), true); err != nil || !strings.Contains(left.Warning, "dnet cluster rm") {
			c.T.Errorf("leave returns %+v, %v", left, err)
		}
		c.DiscardEtcd()
		must(c, two.init(""))
		n, err := two.CreateNetwork(c.T.Context(), rig.Overlay("app", true))
		must(c, err)
		must(c, two.DeleteNetwork(c.T.Context(), n))
		must(c, two.leave(false))
	})
}

// The next command may run on another host, which must then find the new one in the store.
func TestJoinWaitsForTheHostRecord(t *testing.T) {
	rig.RunDaemons(t, 2, func(c *rig.Cluster) {
		one, two := commands{c.Hosts()[0], c}, commands{c.Hosts()[1], c}
		must(c, one.init(""))

		two.Uplink.SetCommitDelay(500 * time.Millisecond)
		must(c, two.Join(c.T.Context(), one.Host))

		wantRefusal(c, "take over from the standby backup", one.leave(false))
	})
}

// Machines whose disks were copied have the same ID.
func TestCopyOfHostIsRefused(t *testing.T) {
	rig.RunDaemons(t, 1, func(c *rig.Cluster) {
		original, copied := form(c)[0], c.NewHost()
		copied.Configure = func(config *engine.Config) { config.ID = original.ID() }
		copied.Start()
		wantRefusal(c, "has the same identity as this one", copied.Join(c.T.Context(), original))
		wantRefusal(c, "in no cluster", commands{copied, c}.leave(false))
	})
}
