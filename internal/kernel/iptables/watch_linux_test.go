package iptables_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/kernel/iptables"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/internal/netstate"
)

// watched is a filter that is watched.
type watched struct {
	*scratch
	changed chan struct{}
	end     func()
}

func (s *scratch) watch() *watched {
	s.t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	w := &watched{scratch: s, changed: make(chan struct{}, 100)}
	if err := s.filter.Watch(ctx, func() { w.changed <- struct{}{} }, func() { close(done) }); err != nil {
		s.t.Fatal(err)
	}
	w.end = func() { cancel(); <-done }
	return w
}

// quiet checks that there is no notification of a change.
func (w *watched) quiet(what string) {
	w.t.Helper()
	select {
	case <-w.changed:
		w.t.Errorf("notified of %s", what)
	case <-time.After(350 * time.Millisecond): // the older interface is looked at each 250 ms
	}
}

// hears waits for the notification of a change.
func (w *watched) hears(what string) {
	w.t.Helper()
	select {
	case <-w.changed:
	case <-time.After(kerneltest.Limit):
		w.t.Fatalf("not notified of %s", what)
	}
	for len(w.changed) > 0 {
		<-w.changed
	}
}

func TestWatchNotifiesOfOthersOnly(t *testing.T) {
	each(t, func(t *testing.T, variant string) {
		s := newScratch(t, variant)
		s.foreign()
		early := s.watch()
		defer early.end()
		s.run("iptables -A SOMEBODY -j ACCEPT", "iptables -A FORWARD -j SOMEBODY")
		early.quiet("what was done before anything is ours")
		s.apply(changes(netstate.Add, "network/1", all(t)...))
		w := s.watch()
		s.apply(changes(netstate.Add, "network/1", ports(1, 100)...), changes(netstate.Remove, "network/1", ports(1, 100)...))
		s.run("iptables -t mangle -A PREROUTING -j ACCEPT")
		if variant == iptables.VariantNFT {
			s.run("iptables -N SOMEBODY-ELSE", "iptables -A SOMEBODY-ELSE -j ACCEPT", "iptables -t nat -A SOMEBODY -j ACCEPT", "iptables -F INPUT",
				"iptables -I FORWARD -j ACCEPT", "iptables -F DOCKER-USER")
			s.run("iptables -t raw -D PREROUTING -i lo -j ACCEPT", "iptables -t nat -R PREROUTING 1 -i eth9 -j ACCEPT")
			s.run("nft add table ip somebody", "nft delete table ip somebody")
		}
		w.quiet("what is ours, or not about us")
		early.quiet("what is ours, or not about us")
		for _, crime := range []string{
			"iptables -t nat -D POSTROUTING 2", "ip6tables -F FORWARD", "iptables -D FORWARD 1", "iptables -t nat -R PREROUTING 2 -p tcp --dport 9 -j ACCEPT", "iptables -t raw -F PREROUTING",
			"ip6tables -t nat -F " + prefix + "PUB-ANY", "iptables -F", "iptables -X DOCKER-USER", "iptables -N DOCKER-USER",
		} {
			s.run(crime)
			w.hears(crime)
			early.hears(crime)
		}
		s.observed()
		s.apply(changes(netstate.Add, "network/1", all(t)...))
		w.quiet("the repair")
		w.end()
		s.run("iptables -F")
		early.hears("a flush after the other's end")
		select {
		case <-w.changed:
			t.Error("notified after the end")
		default:
		}
	})
}

// TestWatchNoticesAFlushDuringARepair flushes a chain before the filter has read the sizes that its own change left.
func TestWatchNoticesAFlushDuringARepair(t *testing.T) {
	kerneltest.RequireRoot(t)
	const script = "#!/bin/sh\n/usr/sbin/iptables-legacy-restore \"$@\" || exit\n" +
		"[ ! -e $0.flush ] || /usr/sbin/iptables-legacy --wait --table nat --flush " + prefix + "PUB-ANY\n"

	wrapper := filepath.Join(t.TempDir(), "iptables-legacy-restore")
	if err := os.WriteFile(wrapper, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", filepath.Dir(wrapper)+":"+os.Getenv("PATH"))

	s := newScratch(t, iptables.VariantLegacy)
	rules := changes(netstate.Add, "network/1", ports(1, 1)...)
	s.apply(rules)
	w := s.watch()
	defer w.end()

	s.run("iptables -D FORWARD 1")
	w.hears("the deleted jump")

	if err := os.WriteFile(wrapper+".flush", nil, 0o644); err != nil {
		t.Fatal(err)
	}
	s.apply(rules)
	s.observed() // this replaces the cached rules with the flushed ones
	w.hears("the flush during the repair")
}

// TestWatchLeavesNothing counts goroutines and descriptors.
func TestWatchLeavesNothing(t *testing.T) {
	eachAlone(t, func(t *testing.T, variant string) {
		s := newScratch(t, variant)
		s.apply(changes(netstate.Add, "network/1", ports(1, 1)...))
		descriptors, goroutines := kerneltest.Descriptors.Count(t), kerneltest.Goroutines.Count(t)
		for range 3 {
			one, two := s.watch(), s.watch()
			one.end()
			two.end()
		}
		kerneltest.Descriptors.WantAtMost(t, descriptors)
		kerneltest.Goroutines.WantAtMost(t, goroutines)
	})
}

// TestPresent looks for what is left, with either variant.
func TestPresent(t *testing.T) {
	each(t, func(t *testing.T, variant string) {
		s := newScratch(t, variant)
		other := iptables.VariantLegacy
		if variant == other {
			other = iptables.VariantNFT
		}
		expect := func(want ...string) {
			t.Helper()
			for _, v := range []string{"", variant, other} {
				var got bool
				err := s.do(func() (err error) {
					got, err = iptables.Present(iptables.Options{Instance: instance, Variant: v})
					return err
				})
				if err != nil || got != slices.Contains(want, "any "+v) {
					t.Errorf("variant %q: %v, %v, want %q", v, got, err, want)
				}
			}
		}
		expect()
		s.foreign()
		s.filter = s.open(iptables.Options{Instance: "somebody"})
		s.apply(changes(netstate.Add, "network/1", ports(1, 1)...))
		expect()
		s.filter = s.open(iptables.Options{Instance: instance})
		s.apply(changes(netstate.Add, "network/1", parse(t, "publish tcp [::]:80 to [fd00::2]:80")...))
		expect("any ", "any "+variant)
		s.run("ip6tables -t nat -F", "ip6tables -t nat -X")
		expect("any ", "any "+variant)
		if err := s.filter.Delete(context.Background()); err != nil {
			t.Fatal(err)
		}
		expect()
		if _, err := iptables.Present(iptables.Options{}); err == nil {
			t.Error("no instance is no error")
		}
	})
}
