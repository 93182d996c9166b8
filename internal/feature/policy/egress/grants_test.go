package egress

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/core"
	"github.com/docker/libnetwork/internal/dns/resolver"
	"github.com/docker/libnetwork/internal/netstate"
	"github.com/docker/libnetwork/internal/util/faketime"
)

func (f *table) GrantsInUse(context.Context) (out []netstate.Grant, _ error) {
	for address, last := range f.used {
		if left := netstate.GrantIdleTime - time.Since(last); left > 0 {
			out = append(out, netstate.Grant{Link: "veth1", Address: address, Life: left})
		}
	}
	return out, nil
}

// replace gives the network another policy, and applies it to the grants.
func replace(t *testing.T, f *Feature, records *core.Core, p cnm.Policy) {
	t.Helper()
	was := f.Core.View().Network("n")
	is := *was
	is.Policies = []cnm.Policy{p}
	commit(t, f, records, &cnm.Change{Networks: []cnm.Pair[cnm.Network]{{Was: was, Is: &is}}})
	if err := f.applyGrants(t.Context(), "s"); err != nil {
		t.Fatal(err)
	}
}

func answerOf(name string, address netip.Addr) resolver.Answer {
	return resolver.Answer{Name: name, Records: []resolver.Resolved{{Address: address, TTL: time.Second}}}
}

func TestUseKeepsAddressesOpen(t *testing.T) {
	for _, keepOpen := range []time.Duration{netstate.GrantIdleTime, time.Hour} {
		faketime.Test(t, func(t *testing.T) {
			f, wall, records := newFeature(t)
			p, address := policy(t, "example.org:8125/udp"), netip.MustParseAddr("192.0.2.1")
			p.Egress.KeepOpen = keepOpen
			replace(t, f, records, p)
			if err := answer(f, address, time.Second); err != nil {
				t.Fatal(err)
			}
			const busy = 2 * time.Hour
			for passed := time.Minute; passed < busy+2*keepOpen; passed += time.Minute {
				<-time.After(time.Minute)
				if passed <= busy {
					wall.used[address] = time.Now()
				}
				if err := f.sweep(t.Context(), ""); err != nil || (wall.lives[address] > 0) != (passed <= busy+keepOpen) {
					t.Fatalf("keep-open %s: after %s it is open for %s, error %v", keepOpen, passed, wall.lives[address], err)
				}
			}
		})
	}
}

func TestAnyAllowedNameHoldsAnAddress(t *testing.T) {
	f, wall, records := newFeature(t, "a.example:443", "b.example:443")
	address := netip.MustParseAddr("192.0.2.1")
	if err := errors.Join(f.Gate("s", unobserved{}).Answered(answerOf("a.example", address)), f.Gate("s", unobserved{}).Answered(answerOf("b.example", address))); err != nil {
		t.Fatal(err)
	}
	replace(t, f, records, policy(t, "a.example:443"))
	if wall.lives[address] == 0 {
		t.Error("the address closes with one of its two names")
	}
	replace(t, f, records, policy(t, "lookup:a.example"))
	if wall.lives[address] != 0 {
		t.Error("the address outlives both names")
	}
}

func TestForgeableAnswersCountOnlyInAudits(t *testing.T) {
	f, wall, records := newFeature(t)
	audit, address := policy(t, "example.org"), netip.MustParseAddr("192.0.2.1")
	audit.Egress.Audit = true
	replace(t, f, records, audit)
	forged := answerOf("example.org", address)
	forged.Forgeable = true
	if err := f.Gate("s", unobserved{}).Answered(forged); err != nil || wall.lives[address] == 0 {
		t.Errorf("in an audit it is open for %s, error %v", wall.lives[address], err)
	}
	replace(t, f, records, policy(t, "example.org"))
	if err := f.Gate("s", unobserved{}).Answered(forged); !errors.Is(err, errForgeable) || wall.lives[address] != 0 {
		t.Errorf("when enforced it is open for %s, error %v", wall.lives[address], err)
	}
}

func TestBacklogIsBounded(t *testing.T) {
	f, _, _ := newFeature(t, "example.org:443")
	c, address := f.container("s"), netip.MustParseAddr("2001:db8::")
	const fit = maxQueued / leastQueued
	results := make(chan error, fit+1)
	c.writing.Lock() // as while the firewall is slow
	for range fit + 1 {
		address = address.Next()
		go func(to netip.Addr) { results <- answer(f, to, 0) }(address)
	}
	if err := <-results; !errors.Is(err, errBacklog) {
		t.Errorf("the answer beyond the limit gets %v", err)
	}
	c.writing.Unlock()
	for range fit {
		if err := <-results; err != nil {
			t.Fatal(err)
		}
	}
}
