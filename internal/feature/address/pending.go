package address

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/util/undo"
)

// pendingSubnets holds the subnets of networks that are not committed yet. Automatic subnet allocation must avoid these
// subnets. The IPAM driver alone is not enough: it prevents overlaps only within one address space, and a container may
// be on both a local and a global network.
type pendingSubnets struct {
	mu sync.Mutex
	of map[*cnm.Change][]netip.Prefix
}

// note marks the subnets of a change's new networks as pending, so that automatic subnet allocation avoids them. It
// covers both allocated and requested subnets. The marks are removed when the change is committed or rolled back.
func (s *pendingSubnets) note(u *undo.Stack, c *cnm.Change) {
	var all []netip.Prefix
	for _, p := range c.Networks {
		if p.Was != nil {
			continue
		}
		for _, subnet := range slices.Concat(p.Is.Subnets4, p.Is.Subnets6) {
			all = append(all, subnet.Pool.Prefix)
		}
		for _, conf := range slices.Concat(p.Is.IPAM.IPv4, p.Is.IPAM.IPv6) {
			all = append(all, conf.Pool)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.of == nil {
		s.of = make(map[*cnm.Change][]netip.Prefix)
	}
	if _, noted := s.of[c]; !noted {
		u.Push("forget the pending subnets", func(context.Context) error { s.forget(c); return nil })
		c.AfterPublish(func() { s.forget(c) })
	}
	s.of[c] = slices.DeleteFunc(all, func(p netip.Prefix) bool { return !p.IsValid() || p.Addr().IsUnspecified() })
}

func (s *pendingSubnets) forget(c *cnm.Change) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.of, c)
}

func (s *pendingSubnets) all() []netip.Prefix {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Concat(slices.Collect(maps.Values(s.of))...)
}
