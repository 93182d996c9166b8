package rig_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// labelled starts a container with the label "app".
func labelled(h *rig.Host, n *engine.Network, name, app string) *rig.Container {
	return h.MustAttach(n, engine.Endpoint{Name: name, Labels: map[string]string{"app": app}})
}

// await advances time until a condition holds, for at most a minute.
func await(c *rig.Cluster, what string, holds func() bool) {
	c.T.Helper()
	c.Eventually(time.Minute, func() error {
		if !holds() {
			return errors.New("waited for " + what)
		}
		return nil
	})
}

// A released address goes to a container with other labels only when all hosts know of the release, also across a restart.
func TestReleasedAddressRests(t *testing.T) {
	rig.Run(t, 3, func(c *rig.Cluster) {
		n, hosts := c.CreateNetwork("app", false), c.Hosts()
		here, stopped, third := hosts[0], hosts[1], hosts[2]
		labelled(stopped, n, "db", "db")
		friend := labelled(here, n, "friend", "friend")
		was := friend.Endpoint.IPv4
		await(c, "all endpoints", func() bool { return len(here.Places(n.ID)) == 1 && len(third.Places(n.ID)) == 2 })
		// Those may be mere claims of names. An address is kept for the same labels only if they were published.
		await(c, "the published address", func() bool { return here.Shared.Holder(n.ID, was.Addr()) != nil })
		stopped.Stop()
		stop(c, friend)
		next := labelled(here, n, "friend", "stranger")
		stop(c, next)
		if next.Endpoint.IPv4 == was {
			c.T.Errorf("a container of the same name with other labels has %s", was)
		}
		next = labelled(here, n, "friend", "friend")
		stop(c, next)
		if next.Endpoint.IPv4 != was {
			c.T.Errorf("the same container had %s and has %s", was, next.Endpoint.IPv4)
		}
		here.Stop()
		here.Start()
		for _, h := range []*rig.Host{here, third} {
			if labelled(h, n, "stranger-"+h.String(), "stranger").Endpoint.IPv4 == was {
				c.T.Errorf("a stranger has %s", was)
			}
		}

		request := func() error {
			_, err := third.Attach(c.T.Context(), n, engine.Endpoint{Name: "heir", IPv4: was})
			return err
		}
		if err := request(); !errors.Is(err, cnm.Exists) || !strings.Contains(err.Error(), "acknowledge its release") {
			c.T.Errorf("asked for the address while a daemon is stopped: %v", err)
		}
		stopped.Start()
		c.Eventually(time.Minute, request)
	})
}

// A host whose watch lags has seen neither its own release nor any receipt. It must not take that for an acknowledgement.
func TestAddressRestsOnALaggingHost(t *testing.T) {
	rig.Run(t, 3, func(c *rig.Cluster) {
		n, hosts := c.CreateNetwork("app", false), c.Hosts()
		here, stopped, third := hosts[0], hosts[1], hosts[2]
		web, db := labelled(here, n, "web", "web"), labelled(stopped, n, "db", "db")
		c.Advance(5 * time.Second)
		must(c, rig.Connected(web, db))
		here.Uplink.SetLag(10 * time.Minute)
		friend := labelled(here, n, "friend", "friend")
		was := friend.Endpoint.IPv4
		await(c, "the published address", func() bool { return stopped.Shared.Holder(n.ID, was.Addr()) != nil })
		stopped.Stop()
		stop(c, friend)
		c.Advance(3 * time.Minute)

		request := func() error {
			_, err := third.Attach(c.T.Context(), n, engine.Endpoint{Name: "heir", IPv4: was})
			return err
		}
		if err := request(); !errors.Is(err, cnm.Exists) {
			c.T.Fatalf("a stranger asked for %s while a daemon is stopped: %v", was, err)
		}
		here.Uplink.SetLag(0)
		stopped.Start()
		c.Eventually(15*time.Minute, request)
	})
}

// A host keeps a network whose record it cannot read, and goes on following others.
func TestUnreadableNetworkIsKept(t *testing.T) {
	rig.Run(t, 2, func(c *rig.Cluster) {
		n := c.CreateNetwork("app", false)
		must(c, c.Hosts()[0].Shared.Store().Update(c.T.Context(), func(tx cnm.Tx) error {
			return tx.Put("global/network/"+n.ID, []byte(`{"schema":999,"id":"`+n.ID+`"}`))
		}))
		c.CreateNetwork("later", false)
		c.Advance(time.Minute)
		if c.Hosts()[1].View().Network(n.ID) == nil {
			c.T.Error("the network is deleted")
		}
	})
}
