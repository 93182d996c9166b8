package rig_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/test/rig"
)

// replica returns the draft of a container that shares nothing with the other replicas except its holder.
func (s *holdSite) replica(holder string) engine.Endpoint {
	s.started++
	name := fmt.Sprint("id", s.started)
	return engine.Endpoint{Name: name, Labels: map[string]string{cnm.LabelPodmanName: name, cnm.LabelHolder: holder}}
}

// together starts replicas at the same time, and returns them with their sorted addresses.
func (s *holdSite) together(holder string, count int) (all []*rig.Container, addresses []netip.Addr) {
	all, errs := make([]*rig.Container, count), make([]error, count)
	var group sync.WaitGroup
	for i := range all {
		draft := s.replica(holder)
		group.Go(func() { all[i], errs[i] = s.here.Attach(s.T.Context(), s.shop, draft) })
	}
	group.Wait()
	for i, c := range all {
		must(s.Cluster, errs[i])
		addresses = append(addresses, addressOf(c))
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	return all, addresses
}

func TestReplicasShareAHolder(t *testing.T) {
	for _, count := range []int{3, 30} {
		runHolding(t, func(s *holdSite) {
			old, before := s.together("web", count)
			for _, c := range old {
				stop(s.Cluster, c)
			}
			s.Advance(time.Second)
			if _, other := s.together("db", 1); slices.Contains(before, other[0]) {
				s.T.Errorf("another holder has got %s", other[0])
			}
			if _, after := s.together("web", count); !slices.Equal(before, after) {
				s.T.Errorf("the replicas had %v, and now have %v", before, after)
			}
		})
	}
}

func TestReplicaGetsTheAddressReleasedLast(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		var old []*rig.Container
		for range 3 {
			old = append(old, s.here.MustAttach(s.shop, s.replica("web")))
		}
		for _, i := range []int{2, 0, 1} {
			stop(s.Cluster, old[i])
		}
		s.Advance(time.Second)
		s.here.Stop()
		s.here.Start()
		for _, i := range []int{1, 0, 2} {
			s.wantSame("the successor", old[i], s.here.MustAttach(s.shop, s.replica("web")), true)
		}
	})
}

func TestHeldAddressWaitsForTheStoreAtABoot(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		api := s.create(s.here, "api")
		stop(s.Cluster, api)
		s.Advance(time.Second)
		s.here.Stop()
		s.here.Uplink.SetLag(3 * time.Second)
		s.here.Start()
		s.wantSame("the successor", api, s.create(s.here, "api"), true)
	})
}

func TestFailedStartKeepsTheHold(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		web := s.here.MustAttach(s.shop, s.replica("web"))
		stop(s.Cluster, web)
		draft := s.replica("web")
		draft.NetworkID = s.shop.ID
		unjoined, err := s.here.CreateEndpoint(s.T.Context(), draft)
		must(s.Cluster, err)
		must(s.Cluster, s.here.DeleteEndpoint(s.T.Context(), unjoined, true))
		s.Advance(10 * time.Second)
		s.wantSame("another container", web, s.create(s.here, "cache"), false)
		s.wantSame("the successor", web, s.here.MustAttach(s.shop, s.replica("web")), true)
	})
}

// If a container does not get its old address back, that must be logged. The address must stay reserved, because clients may
// still use it.
func TestLostAddressIsLoggedAndStaysHeld(t *testing.T) {
	runHolding(t, func(s *holdSite) {
		first := s.create(s.here, "api")
		s.there.Stop()
		stop(s.Cluster, first)
		second := s.create(s.here, "api")
		if want := fmt.Sprintf(`holder=api network=shop address=%s reason="its release is not acknowledged by `, addressOf(first)); !strings.Contains(s.Trace(), want) {
			s.T.Errorf("the log lacks %s", want)
		}
		stop(s.Cluster, second)
		s.there.Start()
		s.Advance(10 * time.Second)
		s.wantSame("another container", first, s.create(s.here, "cache"), false)
	})
}
