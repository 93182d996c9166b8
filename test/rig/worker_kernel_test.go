package rig_test

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/docker/libnetwork/internal/kernel"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// strict is a fake kernel that refuses the forwarding entries that Linux refuses.
type strict struct{ kernel.Host }

func (s strict) Apply(ctx context.Context, changes netstate.Changes) error {
	for _, c := range changes {
		if f, is := c.Object.(netstate.Forward); is && (f.MAC[0]&1 != 0 || f.Host.IsUnspecified() || !s.carries(ctx, f)) {
			return fmt.Errorf("%v: invalid argument", f)
		}
	}
	return s.Host.Apply(ctx, changes)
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

// Ports returns ports that cannot dial. A host then publishes services without a userland proxy, which needs a real socket.
func (s strict) Ports() kernel.Ports { return undialled{s.Host.Ports()} }

type undialled struct{ kernel.Ports }

func (undialled) Dial(context.Context, string, string) (net.Conn, error) {
	return nil, errors.ErrUnsupported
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
