package hosts_test

import (
	"context"
	"fmt"
	"time"

	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/kernel/sys"
	"github.com/docker/libnetwork/internal/netstate"
)

// strict is a fake kernel that refuses the forwarding entries that Linux refuses. Its WireGuard handshakes always succeed.
type strict struct {
	*kerneltest.Fake
	// pingsFrom is a real namespace from which the host sends its pings. If it is empty, they fail.
	pingsFrom string
}

func (s strict) Apply(ctx context.Context, changes netstate.Changes) error {
	for _, c := range changes {
		if f, is := c.Object.(netstate.Forward); is && (f.MAC[0]&1 != 0 || f.Host.IsUnspecified() || !s.carries(ctx, f)) {
			return fmt.Errorf("%v: invalid argument", f)
		}
	}
	return s.Fake.Apply(ctx, changes)
}

// carries reports whether an entry has the address family of its VXLAN link.
func (s strict) carries(ctx context.Context, f netstate.Forward) bool {
	parts, _ := s.Observe(ctx, "") // the fake's never fails
	for _, p := range parts {
		for _, link := range p.Links {
			if link.Name == f.Link {
				return f.Host.IsValid() && f.Host.Is6() == link.Tunnel.Local.Is6()
			}
		}
	}
	return true // the same changes create the link
}

func (s strict) Namespaces() kernel.Namespaces {
	if s.pingsFrom == "" {
		return s.Fake.Namespaces()
	}
	return realHostPath{s.Fake.Namespaces(), s.pingsFrom}
}

type realHostPath struct {
	kernel.Namespaces
	path string
}

func (n realHostPath) HostPath() string { return n.path }

func (s strict) WireGuard(string) (sys.WireGuard, error) { return s, nil }

func (s strict) Met(_ context.Context, link string) (map[netstate.PublicKey]time.Time, error) {
	out := make(map[netstate.PublicKey]time.Time)
	for _, peer := range wireGuardLinks(s.Fake)[link].Peers {
		out[peer.Key] = time.Now()
	}
	return out, nil
}

func (strict) Received(context.Context, string) (map[netstate.PublicKey]int64, error) {
	return map[netstate.PublicKey]int64{}, nil
}

// wireGuardLinks returns the keys and peers that a kernel has, by link.
func wireGuardLinks(machine *kerneltest.Fake) map[string]netstate.Encryption {
	out := make(map[string]netstate.Encryption)
	for _, table := range machine.Tables("") {
		if e, is := table.(netstate.Encryption); is {
			out[e.Link] = e
		}
	}
	return out
}
