package rig_test

import (
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/util/intervals"
	"github.com/docker/libnetwork/test/rig"
)

// wantStandby checks the networks in a host's standby backup.
func wantStandby(c *rig.Cluster, h *rig.Host, want ...httpapi.ClusterBackupNetwork) {
	c.T.Helper()
	backup, err := h.Membership().InspectBackup(c.T.Context(), string(directoryOf(h).Standby()))
	if err != nil || !slices.Equal(backup.Networks, want) {
		c.T.Fatalf("the standby backup of %s has %+v, want %+v: %v", h, backup.Networks, want, err)
	}
}

func wantNoStandby(c *rig.Cluster, h *rig.Host) {
	c.T.Helper()
	if _, err := os.Stat(string(directoryOf(h).Standby())); !errors.Is(err, os.ErrNotExist) {
		c.T.Errorf("%s has a standby backup: %v", h, err)
	}
}

func TestStandbyBackupFollowsDeclarations(t *testing.T) {
	rig.RunDaemons(t, 2, func(c *rig.Cluster) {
		hosts := form(c)
		member, second := hosts[0], hosts[1]
		c.Advance(time.Minute)
		n := c.CreateNetwork("shop", true)
		c.Advance(2 * time.Second)
		wantStandby(c, second, httpapi.ClusterBackupNetwork{Name: "shop"})
		c.Advance(time.Minute)
		service := createService(c, member, n)
		c.Advance(2 * time.Second)
		wantStandby(c, second, httpapi.ClusterBackupNetwork{Name: "shop", Services: 1})
		c.Advance(time.Minute)
		must(c, member.DeleteEndpoint(c.T.Context(), service, false))
		c.Advance(2 * time.Second)
		wantStandby(c, second, httpapi.ClusterBackupNetwork{Name: "shop"})

		c.Advance(time.Minute)
		file := filepath.Join(string(directoryOf(second).Standby()), "dump.json")
		before, err := os.Stat(file)
		must(c, err)
		c.Advance(2 * time.Minute)
		if after, err := os.Stat(file); err != nil || !os.SameFile(before, after) || !after.ModTime().Equal(before.ModTime()) {
			c.T.Errorf("the backup was written again at rest: %v", err)
		}
		must(c, directoryOf(second).Standby().Discard())
		c.Advance(10 * time.Second)
		wantStandby(c, second, httpapi.ClusterBackupNetwork{Name: "shop"})
		wantNoStandby(c, member)
		second.PowerOff()
		wantWorking(c, "without-the-second", member)
	})
}

func TestSecondHostRecovers(t *testing.T) {
	for _, formerly := range []int{2, 3} {
		rig.RunDaemons(t, formerly, func(c *rig.Cluster) {
			hosts := form(c)
			member, second := hosts[0], hosts[1]
			n := c.CreateNetwork("shop", true)
			populate(c, n)
			if formerly == 3 {
				_, err := hosts[2].Membership().Leave(c.T.Context(), true)
				must(c, err)
				awaitMembers(c, hosts[:2], member)
			}
			c.Advance(2 * time.Second)
			_, err := second.Membership().Recover(c.T.Context())
			wantRefusal(c, "the cluster has quorum", err)
			member.Stop()
			_, err = second.Membership().Recover(c.T.Context())
			wantRefusal(c, "still answers", err)

			member.PowerOff()
			recovered, err := second.Membership().Recover(c.T.Context())
			if err != nil || len(recovered.Dropped) != 1 || recovered.Dropped[0] != member.Address() {
				c.T.Fatalf("recover returns %+v: %v", recovered, err)
			}
			wantWorking(c, "after", second)
			if len(second.View().EndpointsOf(n.ID)) != 1 {
				c.T.Error("the container has lost its endpoint")
			}
			c.Advance(5 * time.Second)
			wantNoStandby(c, second)
			must(c, c.AddHost().Join(c.T.Context(), second))
		})
	}
}

// A cluster with three members needs no standby backup. A host that is not a member must then delete it, along with the CA
// key.
func TestStandbyBackupEndsWithThreeMembers(t *testing.T) {
	rig.RunDaemons(t, 2, func(c *rig.Cluster) {
		hosts := form(c)
		c.Advance(2 * time.Second)
		wantStandby(c, hosts[1])
		must(c, c.AddHost().Join(c.T.Context(), hosts[0]))
		awaitMembers(c, c.Hosts(), c.Hosts()...)
		c.Advance(10 * time.Second)
		wantNoStandby(c, hosts[1])
		wantCopies(c, hosts[1], 0)
	})
}

// A host that has not yet read the new member list asks for the CA key for its standby backup. The etcd member refuses, because the
// cluster is growing. That is no fault.
func TestRefusedCAKeyIsQuietWhileEtcdGrows(t *testing.T) {
	rig.RunDaemons(t, 4, func(c *rig.Cluster) {
		hosts := c.Hosts()
		member, late := hosts[0], hosts[3]
		knowsLearners := func(h *rig.Host) bool {
			host, err := directoryOf(h).Load()
			must(c, err)
			return len(host.Learners) > 0
		}

		// The late host reads the member list shortly before the leader changes it.
		_, err := member.Membership().Create(c.T.Context(), httpapi.ClusterCreate{})
		must(c, err)
		c.Advance(intervals.Get().Members - time.Second)
		must(c, late.Join(c.T.Context(), member))
		c.Advance(intervals.Get().Members + time.Second/2)
		must(c, hosts[1].Join(c.T.Context(), member))
		must(c, hosts[2].Join(c.T.Context(), member))
		c.Advance(3 * time.Second)

		must(c, directoryOf(late).Standby().Discard())
		c.CreateNetwork("shop", true)
		c.Advance(time.Second / 2)
		if !knowsLearners(member) || knowsLearners(late) {
			c.T.Fatalf("%s must know of the learners, and %s must not", member, late)
		}
		if standby := late.Membership().Health(c.T.Context()).Standby; standby == nil || standby.Err != nil {
			c.T.Errorf("doctor gets %+v, want a standby backup without an error", standby)
		}

		awaitMembers(c, hosts, hosts[:3]...)
		c.Advance(time.Minute)
		wantNoStandby(c, late)
		wantQuiet(c)
	})
}

func TestLastingRefusalOfCAKeyIsReported(t *testing.T) {
	rig.RunDaemons(t, 2, func(c *rig.Cluster) {
		hosts := form(c)
		c.Advance(time.Minute)

		// A learner in its own file makes the member refuse, as one of an older release does.
		host, err := directoryOf(hosts[0]).Load()
		must(c, err)
		host.Learners = []netip.Addr{netip.MustParseAddr("192.0.2.99")}
		must(c, directoryOf(hosts[0]).Update(*host))
		must(c, directoryOf(hosts[1]).Standby().Discard())
		c.Advance(time.Minute)

		standby := hosts[1].Membership().Health(c.T.Context()).Standby
		if standby == nil || !errors.Is(standby.Err, membership.ErrKeyRefused) {
			c.T.Errorf("doctor gets %+v, want the refusal", standby)
		}
		if warnings := strings.Count(c.Trace(), "cannot update this host's standby backup"); warnings != 1 {
			c.T.Errorf("the refusal is logged %d times, want once", warnings)
		}
	})
}

func TestForcedLeaveKeepsTheStandbyBackup(t *testing.T) {
	rig.RunDaemons(t, 2, func(c *rig.Cluster) {
		hosts := form(c)
		c.CreateNetwork("shop", true)
		c.Advance(2 * time.Second)
		hosts[0].PowerOff()
		left, err := hosts[1].Membership().Leave(c.T.Context(), true)
		must(c, err)
		copies := directoryOf(hosts[1]).Copies()
		if len(copies) != 1 {
			c.T.Fatalf("the host keeps the copies %q, want one", copies)
		}
		kept := string(copies[0])
		if backup, err := hosts[1].Membership().InspectBackup(c.T.Context(), kept); err != nil || len(backup.Networks) != 1 || !strings.Contains(left.Warning, kept) {
			c.T.Errorf("leave says %q, and the copy has %+v: %v", left.Warning, backup, err)
		}
	})
}
