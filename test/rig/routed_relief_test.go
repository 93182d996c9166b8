package rig_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/test/rig"
)

// failOn makes the command that routes a floating address fail on the given hosts, and succeed on all others.
func (l floatingLab) failOn(hosts ...*rig.Host) {
	l.Router.Behave(func(a rig.Attempt) rig.Outcome {
		if slices.Contains(hosts, a.Host) {
			return rig.Outcome{Err: errors.New("denied")}
		}
		return rig.Outcome{}
	})
}

// wantRouted checks that all running hosts report the given fault of the address, and the given unfit standbys. Each
// expected text must be a substring of the reported one.
func (l floatingLab) wantRouted(fault string, unfit ...string) {
	l.T.Helper()
	for _, h := range l.Hosts() {
		if !h.Running() {
			continue
		}
		got := h.FloatingAddresses()[0]
		if (got.Fault == "") != (fault == "") || !strings.Contains(got.Fault, fault) || !slices.EqualFunc(got.Unfit, unfit, strings.Contains) {
			l.T.Errorf("%s reports %+v; want the fault %q and the unfit standbys %q", h, got, fault, unfit)
		}
	}
}

// wantRest checks that no host writes to the store for the duration d.
func (l floatingLab) wantRest(d time.Duration) {
	l.T.Helper()
	before := l.Store.Commits()
	l.Advance(d)
	if commits := l.Store.Commits() - before; commits > 0 {
		l.T.Errorf("there were %d commits in %s", commits, d)
	}
}

func TestRoutedAddressLeavesHolderWithoutUplink(t *testing.T) {
	for hosts := 2; hosts <= 3; hosts++ {
		runRouted(t, hosts, func(l floatingLab, first *rig.Host) {
			l.wantNoAttempt(func() {
				first.Uplink.SetPublicDown(true)
				l.Advance(time.Second)
				first.Uplink.SetPublicDown(false)
				l.Advance(time.Minute)
			})
			first.Uplink.SetPublicDown(true)
			second := l.routedAfter(routedFailover, l.except(first))
			l.wantRouted("", fmt.Sprintf(`host %q cannot answer outside clients: link "public"`, first.Name))
			if !slices.Contains(first.Floating(), l.address) {
				l.T.Errorf("%s does not answer its own clients", first)
			}
			l.Advance(time.Minute)
			l.wantNoAttempt(func() {
				l.wantRest(10 * time.Minute)
				first.Uplink.SetPublicDown(false)
				l.routedAfter(time.Minute, []*rig.Host{second})
			})
			l.wantRouted("")
		})
	}
}

// A holder with a problem must keep the address while no other host would do better, and lose it as soon as one would.
func TestRoutedAddressStaysWithoutFitStandby(t *testing.T) {
	for name, test := range map[string]struct {
		spoil, mend func(l floatingLab, standby *rig.Host)
		within      time.Duration
	}{
		"no uplink": {
			func(_ floatingLab, h *rig.Host) { h.Uplink.SetPublicDown(true) }, func(_ floatingLab, h *rig.Host) { h.Uplink.SetPublicDown(false) }, routedFailover,
		},
		"no daemon": {func(_ floatingLab, h *rig.Host) { h.Kill() }, func(_ floatingLab, h *rig.Host) { h.Start() }, routedPatience},
	} {
		t.Run(name, func(t *testing.T) {
			runRouted(t, 2, func(l floatingLab, holder *rig.Host) {
				standby := l.except(holder)[0]
				l.wantNoAttempt(func() {
					holder.Uplink.SetPublicDown(true)
					l.Advance(time.Second)
					test.spoil(l, standby)
					l.Advance(time.Minute)
					l.wantRest(10 * time.Minute)
				})
				if got := holder.FloatingAddresses()[0]; got.HostID != holder.ID() || !strings.Contains(got.Fault, "cannot answer outside clients") {
					l.T.Errorf("the holder reports %+v", got)
				}
				test.mend(l, standby)
				l.routedAfter(test.within, []*rig.Host{standby})
			})
		})
	}
}

func TestRoutedAddressLeavesAilingHolderOnlyWithQuorum(t *testing.T) {
	runRouted(t, 3, func(l floatingLab, holder *rig.Host) {
		holder.Uplink.SetPublicDown(true)
		l.Advance(time.Second)
		l.Store.SetQuorum(false)
		l.wantNoAttempt(func() { l.Advance(time.Minute) })
		l.Store.SetQuorum(true)
		l.routedAfter(routedPatience, l.except(holder))
	})
}

// A standby without an uplink must let the other standby go first. But it must take over if nobody else does, because it may
// have clients on a local network.
func TestRoutedAddressPrefersFitStandby(t *testing.T) {
	for i := range 2 {
		runRouted(t, 3, func(l floatingLab, first *rig.Host) {
			unfit, fit := l.except(first)[i], l.except(first)[1-i]
			unfit.Uplink.SetPublicDown(true)
			fit.Uplink.SetLatency(50 * time.Millisecond)
			l.Advance(time.Minute)
			must(l.Cluster, first.ReleaseFloatingAddresses(l.T.Context()))
			l.routedAfter(time.Minute, []*rig.Host{fit})
			if slices.ContainsFunc(l.Router.Attempts(), func(a rig.Attempt) bool { return a.Host == unfit }) {
				l.T.Errorf("%s has no uplink, and the attempts are %+v", unfit, l.Router.Attempts())
			}
			fit.PowerOff()
			l.routedAfter(routedFailover, []*rig.Host{unfit})
		})
	}
}

func TestRoutedAddressLeavesFailingCommand(t *testing.T) {
	runRouted(t, 3, func(l floatingLab, first *rig.Host) {
		broken, good := first, l.except(first)[0]
		l.failOn(l.except(good)...)
		broken.Stop()
		broken.Start() // it runs its command again
		l.Advance(5 * time.Second)
		if got := good.FloatingAddresses()[0]; got.HostID != broken.ID() || got.CommandError != "denied" {
			l.T.Errorf("after three attempts, %s reports %+v", good, got)
		}
		l.routedAfter(20*time.Second, []*rig.Host{good})
		if got := good.FloatingAddresses()[0].Unfit; !slices.Contains(got, fmt.Sprintf("the command of host %q failed when it last held the address: denied", broken.Name)) {
			l.T.Errorf("the unfit standbys are %q", got)
		}
		l.Advance(time.Minute)
		l.wantNoAttempt(func() { l.wantRest(time.Hour) })
	})
}

// While the provider's API is down, the hosts must not keep taking the address from each other. When the API is back, a host
// whose own command is broken must not keep the address forever.
func TestRoutedAddressOutlastsProvider(t *testing.T) {
	runRouted(t, 2, func(l floatingLab, first *rig.Host) {
		l.failOn(l.Hosts()...)
		first.Stop()
		first.Start()
		l.Advance(time.Minute)
		l.wantRest(4 * time.Minute)
		l.failOn(l.except(first)...)
		l.routedAfter(time.Minute, []*rig.Host{first})
		l.wantRouted("", "failed when it last held the address")
	})
}
