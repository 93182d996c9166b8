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

func TestRequestedMACIsUniqueAcrossHosts(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		twin := engine.Endpoint{Name: "twin", MAC: s.watcher.Endpoint.MAC}
		if _, err := s.here.Attach(s.T.Context(), s.shop, twin); !errors.Is(err, cnm.Exists) || !strings.Contains(err.Error(), `"watcher" on host`) {
			s.T.Fatalf("the MAC address of another host's container: %v", err)
		}
		stop(s.Cluster, s.watcher)
		s.Advance(time.Second)
		s.here.MustAttach(s.shop, twin)
	})
}

// A recreated container keeps its predecessor's MAC address. When a third container gets the IP address from which that MAC
// address was derived, it must get a different MAC address.
func TestDerivedMACGivesWay(t *testing.T) {
	for host := range 2 {
		runHolding(t, func(s *holdSite) {
			old := s.create(s.here, "db")
			stop(s.Cluster, old)
			kept := s.here.MustAttach(s.shop, engine.Endpoint{Name: "kept", MAC: old.Endpoint.MAC})
			s.Advance(time.Second)
			heir := s.Hosts()[host].MustAttach(s.shop, heirOf(old))
			if heir.Endpoint.MAC == kept.Endpoint.MAC {
				s.T.Errorf("%s and %s both have %s", heir, kept, kept.Endpoint.MAC)
			}
			s.Eventually(time.Second, func() error { return rig.Connected(s.watcher, kept, heir) })
		})
	}
}
