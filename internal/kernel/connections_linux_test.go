package kernel

import (
	"context"
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/internal/netstate"
)

func TestWhatWaitsForConntrackDeletions(t *testing.T) {
	target, other := netip.MustParseAddr("10.0.0.2"), netip.MustParseAddr("10.0.0.3")
	publish := func(to netip.Addr) netstate.Intent {
		return netstate.Intent{Kind: netstate.Publish, Protocol: netstate.TCP, Port: 8080, Target: to, TargetPort: 80}
	}
	c := &connections{idle: make(chan struct{})} // as if the worker were busy
	c.follow(netstate.Changes{{Verb: netstate.Remove, Object: publish(target)}})
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for _, test := range []struct {
		change netstate.Change
		waits  bool
	}{
		{netstate.Change{Verb: netstate.Add, Object: publish(target)}, true},
		{netstate.Change{Verb: netstate.Add, Object: netstate.Addr{Prefix: netip.PrefixFrom(target, 24)}}, true},
		{netstate.Change{Verb: netstate.Add, Object: publish(other)}, false},
		{netstate.Change{Verb: netstate.Remove, Object: publish(target)}, false},
	} {
		if err := c.waitForForgetting(ended, netstate.Changes{test.change}); (err != nil) != test.waits {
			t.Errorf("%v: got %v; want that it waits: %t", test.change, err, test.waits)
		}
	}
}
