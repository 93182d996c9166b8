package rig_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/test/rig"
)

// The etcd member of two hosts leaves, and the other host continues the cluster with its services.
func TestOnlyMemberRetires(t *testing.T) {
	rig.RunDaemons(t, 2, func(c *rig.Cluster) {
		ctx := c.T.Context()
		hosts := form(c)
		member := hosts[0]
		second := hosts[1]
		service := createService(c, member, c.CreateNetwork("shop", true))
		c.Advance(2 * time.Second)

		left, err := member.Membership().Leave(ctx, true)
		if err != nil || left.Ended || !strings.Contains(left.Warning, "  dnet cluster recover\n") {
			c.T.Fatalf("leave returns %+v: %v", left, err)
		}
		_, err = member.Membership().Recover(ctx)
		wantRefusal(c, "dnet cluster restore "+string(directoryOf(member).Copies()[0]), err)

		c.Advance(time.Minute)
		_, err = second.Membership().Create(ctx, httpapi.ClusterCreate{})
		wantRefusal(c, "may have the cluster's last data", err)

		_, err = second.Membership().Recover(ctx)
		must(c, err)
		listed, err := second.Cluster().Hosts(ctx)
		must(c, err)
		for _, h := range listed {
			if h.ID == member.ID() {
				must(c, second.Cluster().RemoveHost(ctx, h, true))
			}
		}

		c.Advance(time.Minute)
		if second.View().Endpoint(service.ID) == nil {
			c.T.Error("the service is gone")
		}
		wantHosts(c, second)
		wantWorking(c, "after", second)
	})
}

// A member that cannot set its etcd data aside stays in the cluster, and its log must not say otherwise.
func TestFailedLeaveIsNotLoggedAsDone(t *testing.T) {
	rig.RunDaemons(t, 1, func(c *rig.Cluster) {
		h := form(c)[0]
		obstacle := string(directoryOf(h)) + "-copies"
		must(c, os.WriteFile(obstacle, nil, 0o600))

		_, err := h.Membership().Leave(c.T.Context(), true)
		wantRefusal(c, "aside", err)
		if strings.Contains(c.Trace(), "left the cluster") {
			c.T.Error("the log says that the host has left")
		}

		must(c, os.Remove(obstacle))
		_, err = h.Membership().Leave(c.T.Context(), true)
		must(c, err)
		if !strings.Contains(c.Trace(), "left the cluster") {
			c.T.Error("the log does not say that the host has left")
		}
	})
}

// The steps that retire the only etcd member are offered only once the other host has saved the latest change.
func TestRetirementWaitsForTheStandby(t *testing.T) {
	rig.RunDaemons(t, 2, func(c *rig.Cluster) {
		ctx, hosts := c.T.Context(), form(c)
		member, second := hosts[0], hosts[1]
		n := c.CreateNetwork("shop", true)
		c.Advance(2 * time.Second)
		wantNoSteps := func(cause string) {
			t.Helper()
			_, err := member.Membership().Leave(ctx, false)
			wantRefusal(c, cause, err)
			if strings.Contains(err.Error(), "leave --force") {
				t.Errorf("leave offers the steps: %v", err)
			}
		}

		second.Stop()
		createService(c, member, n)
		_, err := member.Membership().DisconnectAndLeave(ctx)
		wantRefusal(c, "does not answer, so its standby backup may be out of date", err)

		dump := filepath.Join(string(directoryOf(second).Standby()), "dump.json")
		must(c, errors.Join(os.Remove(dump), os.MkdirAll(filepath.Join(dump, "obstacle"), 0o700)))
		second.Start()
		c.Advance(5 * time.Second)
		wantNoSteps("is out of date")

		must(c, os.RemoveAll(dump))
		c.Advance(time.Minute)
		c.CreateNetwork("late", true)
		_, err = member.Membership().Leave(ctx, false)
		wantRefusal(c, "  dnet cluster leave --force\n", err)
		wantStandby(c, second, httpapi.ClusterBackupNetwork{Name: "late"}, httpapi.ClusterBackupNetwork{Name: "shop", Services: 1})
	})
}

// A member that is forced to leave while the standby is behind says how to get the cluster back, not how to delete its only copy.
func TestForcedRetirementWithoutStandby(t *testing.T) {
	rig.RunDaemons(t, 2, func(c *rig.Cluster) {
		hosts := form(c)
		c.Advance(2 * time.Second)
		hosts[1].Stop()
		c.CreateNetwork("shop", true)

		left, err := hosts[0].Membership().Leave(c.T.Context(), true)
		must(c, err)
		restore := "  dnet cluster restore " + string(directoryOf(hosts[0]).Copies()[0]) + "\n"
		if !strings.Contains(left.Warning, restore) || strings.Contains(left.Warning, "rm -r") {
			t.Errorf("leave says: %s", left.Warning)
		}
	})
}
