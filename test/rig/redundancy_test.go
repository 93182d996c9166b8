package rig_test

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/cluster/membership"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/test/rig"
)

func directoryOf(h *rig.Host) membership.Directory { return membership.In(h.Membership().DataDir) }

// wantCopies checks how many copies of etcd data a host has set aside.
func wantCopies(c *rig.Cluster, h *rig.Host, want int) {
	c.T.Helper()
	copies := directoryOf(h).Copies()
	if len(copies) != want || slices.ContainsFunc(copies, func(d membership.Data) bool { return !d.HasLog() }) {
		c.T.Errorf("%s has %d copies of etcd data, want %d, each with its log: %q", h, len(copies), want, copies)
	}
}

// joinAll creates a cluster on the first host and joins the others, without waiting for its etcd members.
func joinAll(c *rig.Cluster) {
	c.T.Helper()
	_, err := c.Hosts()[0].Membership().Create(c.T.Context(), httpapi.ClusterCreate{})
	must(c, err)
	for _, h := range c.Hosts()[1:] {
		must(c, h.Join(c.T.Context(), c.Hosts()[0]))
	}
}

func TestStuckLearnerMakesRoom(t *testing.T) {
	rig.RunDaemons(t, 4, func(c *rig.Cluster) {
		hosts := c.Hosts()
		defer hosts[1].Occupy(membership.StorePort)()
		joinAll(c)
		c.Advance(membership.LearnerTime)
		awaitMembers(c, hosts, hosts[0], hosts[2], hosts[3])
	})
}

// If a learner cannot become ready and there is no other host to try, it must stay, and the member list must not keep
// changing.
func TestOnlyLearnerIsReportedAndKept(t *testing.T) {
	rig.RunDaemons(t, 3, func(c *rig.Cluster) {
		hosts := c.Hosts()
		release := hosts[1].Occupy(membership.StorePort)
		defer release()
		joinAll(c)
		stuck := func(l membership.Learner) bool { return l.Address == hosts[1].Address() && l.Err != nil }
		before := awaitHealth(c, hosts[0], func(h *membership.Health) bool { return slices.ContainsFunc(h.Learners, stuck) }).Learners
		c.Advance(3 * membership.LearnerTime)
		after := hosts[0].Membership().Health(c.T.Context()).Learners
		if !slices.EqualFunc(before, after, func(a, b membership.Learner) bool { return a.Address == b.Address && a.Since.Equal(b.Since) }) {
			c.T.Errorf("the learners were %v, and are %v", before, after)
		}
		release()
		awaitMembers(c, hosts, hosts...)
	})
}

// Every voting member's host must have the CA key, because the last survivor needs it to recover the cluster at a new
// address.
func TestVoterHasTheCAKey(t *testing.T) {
	rig.RunDaemons(t, 3, func(c *rig.Cluster) {
		hosts := c.Hosts()
		release := hosts[2].Occupy(membership.StorePort) // the second host is a learner for a while, and then both are promoted
		defer release()
		joinAll(c)
		release()
		for end := time.Now().Add(time.Minute); len(hosts[0].Membership().Members()) < 3; c.Advance(50 * time.Millisecond) {
			if time.Now().After(end) {
				c.T.Fatal("the learners are not promoted")
			}
			for _, h := range hosts {
				if _, err := directoryOf(h).Authority(); err != nil && h.Votes() {
					c.T.Fatalf("%s votes without the CA key", h)
				}
			}
		}
	})
}

// The only voting member is lost just after it has promoted two learners, before their hosts have heard of that. The hosts
// must still find these two members, which have quorum.
func TestPromotedLearnersAreFound(t *testing.T) {
	rig.RunDaemons(t, 3, func(c *rig.Cluster) {
		hosts := c.Hosts()
		release := hosts[2].Occupy(membership.StorePort)
		defer release()
		joinAll(c)
		c.Advance(10 * time.Second)
		release()
		for end := time.Now().Add(time.Minute); !hosts[1].Votes() || !hosts[2].Votes(); c.Advance(10 * time.Millisecond) {
			if time.Now().After(end) {
				c.T.Fatal("the learners are not promoted")
			}
		}
		hosts[0].PowerOff()
		for _, h := range hosts[1:] {
			awaitVoter(c, h, h)
		}
	})
}

func TestRestoreOnLearnerIsFollowed(t *testing.T) {
	rig.RunDaemons(t, 3, func(c *rig.Cluster) {
		hosts := c.Hosts()
		defer hosts[1].Occupy(membership.StorePort)() // so that neither learner is promoted
		joinAll(c)
		c.Advance(10 * time.Second)
		backup := backUp(c, hosts[0])
		backup.Force = true
		hosts[0].PowerOff()
		_, err := hosts[2].Membership().Create(c.T.Context(), backup)
		must(c, err)
		awaitVoter(c, hosts[1], hosts[2])
	})
}

// awaitVoter waits until a host lists the given one among the voting etcd members.
func awaitVoter(c *rig.Cluster, h, voter *rig.Host) {
	c.T.Helper()
	c.Eventually(time.Minute, func() error {
		if voters := h.Membership().Members(); !slices.Contains(voters, voter.Address()) {
			return fmt.Errorf("%s lists the voters %v, without %s", h, voters, voter)
		}
		return nil
	})
}

func TestMemberThatHangsIsNotCounted(t *testing.T) {
	rig.RunDaemons(t, 3, func(c *rig.Cluster) {
		hosts := form(c)
		hosts[2].HangMember()
		health := hosts[0].Membership().Health(c.T.Context())
		if err := health.Members[2].Err; health.Tolerance() != 0 || err == nil || !strings.Contains(err.Error(), "completes no request, as when its disk hangs") {
			c.T.Errorf("the fault tolerance is %d, with %+v", health.Tolerance(), health.Members)
		}
	})
}

func TestRestoreIsRefusedBesideQuorum(t *testing.T) {
	rig.RunDaemons(t, 3, func(c *rig.Cluster) {
		hosts := form(c)
		backup, fresh := backUp(c, hosts[0]), c.AddHost()
		backup.Force = true
		for _, h := range []*rig.Host{fresh, hosts[0]} {
			_, err := h.Membership().Create(c.T.Context(), backup)
			if !errors.Is(err, cnm.Forbidden) || !strings.Contains(err.Error(), "the cluster has quorum") || !strings.Contains(err.Error(), "dnet cluster rm") {
				c.T.Fatalf("the restore beside a quorum returns %v on %s", err, h)
			}
			wantCopies(c, h, 0)
		}
		must(c, fresh.Join(c.T.Context(), hosts[1]))
		wantWorking(c, "shop", fresh, hosts[0])
	})
}

func TestForcedLeaveKeepsTheData(t *testing.T) {
	rig.RunDaemons(t, 3, func(c *rig.Cluster) {
		hosts := form(c)
		c.CreateNetwork("shop", true)
		hosts[0].PowerOff()
		hosts[1].PowerOff()
		left, err := hosts[2].Membership().Leave(c.T.Context(), true)
		must(c, err)
		wantCopies(c, hosts[2], 1)
		if !strings.Contains(left.Warning, "rm -r "+string(directoryOf(hosts[2]).Copies()[0])) {
			c.T.Errorf("leave says %q", left.Warning)
		}
	})
}

// If the data directory is mounted late, the daemon starts as a new host. It must refuse to join, because the join would
// tell the operator to remove the real host.
func TestMembershipThatIsMountedLateIsNotReplaced(t *testing.T) {
	for name, isDamaged := range map[string]bool{"whole": false, "damaged": true} {
		t.Run(name, func(t *testing.T) {
			rig.RunDaemons(t, 2, func(c *rig.Cluster) {
				hosts := form(c)
				h := hosts[1]
				path := string(directoryOf(h))

				h.Kill()
				if isDamaged {
					must(c, os.Truncate(clusterFile(h, "host.json"), 0))
				}
				must(c, os.Rename(path, path+".unmounted"))
				h.Start()
				must(c, os.Rename(path+".unmounted", path))

				wantRefusal(c, "mounted late", h.Join(c.T.Context(), hosts[0]))
			})
		})
	}
}
