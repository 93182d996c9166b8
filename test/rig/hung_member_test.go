package rig_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/rig"
)

// Each administrator host sends the requests about members to one that answers, whichever it starts with.
func TestMembersChangeBesideOneThatHangs(t *testing.T) {
	rig.RunDaemons(t, 4, func(c *rig.Cluster) {
		hosts := form(c)
		hosts[0].HangMember()
		c.Advance(time.Minute)
		hung := hosts[0].HungRequests()
		c.Advance(time.Minute)
		if hosts[0].HungRequests() != hung {
			c.T.Errorf("the member that hangs got %d more requests", hosts[0].HungRequests()-hung)
		}
		began := time.Now()
		must(c, hosts[3].Membership().Expel(c.T.Context(), hosts[0].Address(), func(context.Context) error { return nil }))
		if took := time.Since(began); took > 2*time.Second {
			c.T.Errorf("removing the member took %s", took)
		}
	})
}

func TestQuorumIsNotLeftToAMemberThatHangs(t *testing.T) {
	rig.RunDaemons(t, 3, func(c *rig.Cluster) {
		hosts := form(c)
		hosts[2].HangMember()
		_, err := hosts[1].Membership().Leave(c.T.Context(), false)
		if err == nil || !strings.Contains(err.Error(), hosts[2].Address().String()+" does not answer") {
			c.T.Errorf("leaving returns %v", err)
		}
		wantWorking(c, "shop", hosts[0], hosts[1])
	})
}
