package kernel

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/kernel/nft"
	"github.com/docker/libnetwork/internal/kernel/process"
	"github.com/docker/libnetwork/internal/netstate"
)

// transit holds the state of the transit tables: firewall tables that stop the host from routing non-container traffic.
// They are needed if IP forwarding was enabled only for container networks. That fact is recorded only in the
// forwarding sysctl, as the value netstate.ForwardingForContainers; see docs/internals/decisions/0039-forwarding.md.
type transit struct {
	mu sync.Mutex // held while the sysctls or the tables change
	// limited records whether the IPv4 and IPv6 forwarding sysctls, when last read, enabled forwarding for containers
	// only (netstate.ForwardingForContainers).
	limited [2]atomic.Bool
}

func forwardingKeys() [2]string { return [2]string{netstate.Forwarding4, netstate.Forwarding6} }

func (f *firewall) transitTable(key string) nft.Transit {
	return nft.Transit{IPv6: key == netstate.Forwarding6, Instance: f.instance, CloseLater: container{f.h}.closeLater}
}

// enableForwarding turns on forwarding for one IP family, and logs a warning if forwarding was off.
func (f *firewall) enableForwarding(ctx context.Context, s *openNamespace, setting netstate.Sysctl) error {
	f.transit.mu.Lock()
	defer f.transit.mu.Unlock()
	before, err := s.sysctls.Read(setting.Key)
	if err != nil || before == "1" {
		return err
	}
	value, err := f.forwardingValue(ctx, setting.Key)
	if err != nil || before == value {
		return err
	}
	if setting.Key == netstate.Forwarding6 {
		if err := f.h.keepAdvertisedRoutes(ctx, s); err != nil {
			return err
		}
	}
	if value == "1" {
		err = s.sysctls.Write(setting.Key, value)
	} else if setting.Warning, err = f.enableLimited(ctx, s, setting); err != nil {
		return err
	}
	// In a user namespace, do not warn that forwarding was turned on: all links there serve containers.
	if err != nil || process.InUserNamespace() {
		return err
	}
	f.h.log.Warn(setting.Warning, "sysctl", setting.Key, "before", before, "now", value)
	return f.syncTransitFamily(ctx, s, setting.Key, false)
}

// forwardingValue returns the value to write to a forwarding sysctl to enable forwarding. The value is normally
// netstate.ForwardingForContainers. It is "1" in three cases:
//   - The process runs in a user namespace.
//   - Our firewall filters no link of the sysctl's IP family, for example because the operator has disabled filtering.
//   - The process is Docker Engine, which treats any other value as off and would warn for every container.
func (f *firewall) forwardingValue(ctx context.Context, key string) (string, error) {
	if insideDocker || process.InUserNamespace() {
		return "1", nil
	}
	inbound, err := f.inbound(ctx)
	if slices.ContainsFunc(inbound, func(i netstate.Intent) bool { return i.Is6() == (key == netstate.Forwarding6) }) {
		return netstate.ForwardingForContainers, err
	}
	return "1", err
}

// enableLimited creates the firewall table that limits forwarding to container traffic, and then enables forwarding. It
// returns the warning to log.
func (f *firewall) enableLimited(ctx context.Context, s *openNamespace, setting netstate.Sysctl) (warning string, err error) {
	warning = setting.Warning
	if _, err = f.applyTransit(ctx, s, setting.Key); err == nil {
		warning += ", but drops transit traffic until you or another program set the sysctl to 1"
	} else if !errors.Is(err, cnm.Unsupported) {
		return "", err
	}
	return warning, f.switchForwarding(ctx, s, setting.Key, netstate.ForwardingForContainers)
}

// applyTransit writes this instance's links into the transit table of one IP family. That table drops a forwarded
// packet unless it enters or leaves by a listed link. applyTransit returns the total number of links that the table
// lists for all instances of this library.
func (f *firewall) applyTransit(ctx context.Context, s *openNamespace, key string) (total int, err error) {
	inbound, err := f.inbound(ctx)
	if err != nil {
		return 0, err
	}
	var links []string
	for _, i := range inbound {
		links = append(links, i.Link)
	}
	err = s.namespace.Do(func() (err error) {
		total, err = f.transitTable(key).Apply(links, func() ([]string, error) { return routedLinks(ctx, s, key) })
		return err
	})
	return total, err
}

// linkForwardingKey returns the name of the sysctl that enables forwarding on a single link. The IPv6 sysctl exists
// only since Linux 6.17.
func linkForwardingKey(key, link string) string {
	if key == netstate.Forwarding6 {
		return "net/ipv6/conf/" + link + "/force_forwarding"
	}
	return "net/ipv4/conf/" + link + "/forwarding"
}

// routedLinks returns the links on which the operator has enabled forwarding with the link's own sysctl.
func routedLinks(ctx context.Context, s *openNamespace, key string) (out []string, err error) {
	links, err := s.conn.Links(ctx)
	for _, link := range links {
		if value, _ := s.sysctls.Read(linkForwardingKey(key, link.Name)); value == "1" { // the link may be gone, or lack the key
			out = append(out, link.Name)
		}
	}
	return out, err
}

// switchForwarding writes an IP family's global forwarding sysctl. That write makes the kernel reset the per-link
// forwarding sysctls, and sometimes accept_redirects, so switchForwarding then restores the operator's values.
func (f *firewall) switchForwarding(ctx context.Context, s *openNamespace, key, value string) error {
	routed, err := routedLinks(ctx, s, key)
	if err != nil {
		return err
	}
	redirects, err := s.sysctls.Read(acceptRedirects)
	if err != nil {
		return err
	}
	if err := s.sysctls.Write(key, value); err != nil {
		return err
	}
	var errs []error
	if key == netstate.Forwarding4 && value == "0" {
		errs = append(errs, s.sysctls.Write(acceptRedirects, redirects))
	}
	for _, link := range routed {
		if err := s.sysctls.Write(linkForwardingKey(key, link), "1"); !errors.Is(err, cnm.NotFound) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// syncTransit updates the transit tables to match the forwarding sysctls and the current networks. These tables limit
// forwarding to container traffic.
//
// If the "release" parameter is true, syncTransit also turns forwarding off once no instance of this library has a
// network. Forwarding stays on if another program has enabled it.
func (f *firewall) syncTransit(ctx context.Context, release bool) error {
	return f.eachForwarding(func(s *openNamespace, key string) error { return f.syncTransitFamily(ctx, s, key, release) })
}

// cleanTransit finishes the cleanup of a process that was killed while deleting the last network. If no network is
// left, it turns forwarding off and removes the transit table, which limits forwarding to container traffic. If that
// table is already gone, forwarding stays on: only the table shows whether other instances of this library have
// networks.
func (f *firewall) cleanTransit(ctx context.Context) error {
	return f.eachForwarding(func(s *openNamespace, key string) error {
		var present bool
		if err := s.namespace.Do(func() (err error) {
			present, err = f.transitTable(key).Present()
			return err
		}); err != nil {
			return err
		}
		return f.syncTransitFamily(ctx, s, key, present)
	})
}

// liftTransit removes the transit table of each IP family in which another program has enabled forwarding. Forwarding
// in that family is then no longer limited to container traffic. liftTransit is the cheap part of syncTransit.
func (f *firewall) liftTransit(ctx context.Context) error {
	return f.eachForwarding(func(s *openNamespace, key string) error {
		if f.limits(s, key) {
			return nil
		}
		return f.removeTransit(ctx, s, key)
	})
}

// removeTransit deletes the transit table of an IP family whose forwarding is not limited to containers. Unless the
// sysctl is 1, a table with links of another instance stays: that instance creates it before it writes the sysctl.
func (f *firewall) removeTransit(ctx context.Context, s *openNamespace, key string) error {
	table := f.transitTable(key)
	if value, _ := s.sysctls.Read(key); value == "1" { // a kernel without IPv6 lacks the key
		return s.namespace.Do(table.Delete)
	}
	return s.namespace.Do(func() error {
		if present, err := table.Present(); !present {
			return err
		}
		if others, err := table.Apply(nil, func() ([]string, error) { return routedLinks(ctx, s, key) }); err != nil || others > 0 {
			return err
		}
		return table.Delete()
	})
}

func (f *firewall) eachForwarding(do func(s *openNamespace, key string) error) error {
	s, err := f.h.space("")
	if err != nil {
		return err
	}
	defer s.release()
	f.transit.mu.Lock()
	defer f.transit.mu.Unlock()
	return errors.Join(do(s, netstate.Forwarding4), do(s, netstate.Forwarding6))
}

// limits reads the forwarding sysctl named by key, and reports whether its value enables forwarding for containers
// only. It also saves the result in f.transit.limited.
func (f *firewall) limits(s *openNamespace, key string) bool {
	value, _ := s.sysctls.Read(key) // a kernel without IPv6 lacks the key
	keys := forwardingKeys()
	f.transit.limited[slices.Index(keys[:], key)].Store(value == netstate.ForwardingForContainers)
	return value == netstate.ForwardingForContainers
}

func (f *firewall) syncTransitFamily(ctx context.Context, s *openNamespace, key string, release bool) error {
	if f.limits(s, key) {
		total, err := f.applyTransit(ctx, s, key)
		if errors.Is(err, cnm.Unsupported) {
			return nil // a warning that forwarding is enabled for all links was already logged
		}
		if err != nil || total > 0 || !release {
			return err
		}
		if err := f.switchForwarding(ctx, s, key, "0"); err != nil {
			return err
		}
	}
	return f.removeTransit(ctx, s, key)
}

// forwardingTakenOver reports whether another program has overwritten a forwarding sysctl that we had set to
// netstate.ForwardingForContainers.
func (f *firewall) forwardingTakenOver() (taken bool) {
	if !f.transit.limited[0].Load() && !f.transit.limited[1].Load() {
		return false
	}
	s, err := f.h.space("")
	if err != nil {
		return false // the host is being closed
	}
	defer s.release()
	for i, key := range forwardingKeys() {
		taken = (f.transit.limited[i].Load() && !f.limits(s, key)) || taken
	}
	return taken
}
