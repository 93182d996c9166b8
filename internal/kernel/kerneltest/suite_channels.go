package kerneltest

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/netstate"
)

// channel returns a test IPsec channel to the address 192.0.2.<host>, with one inbound SA for each number in keys. The
// outbound SA uses the first number.
func channel(host byte, keys ...byte) netstate.SAPair {
	association := func(direction, key byte) netstate.Association {
		return netstate.Association{SPI: uint32(direction)<<16 | uint32(host)<<8 | uint32(key) + 1<<24, Key: netstate.Secret(strings.Repeat(string(rune(key)), 20))}
	}
	c := netstate.SAPair{
		Local: netip.AddrFrom4([4]byte{192, 0, 2, 1}), Remote: netip.AddrFrom4([4]byte{192, 0, 2, host}), Port: 4789, Sends: association(1, keys[0]),
	}
	for _, key := range keys {
		c.Takes = append(c.Takes, association(2, key))
	}
	return c
}

func testChannels(_ *testing.T, w *world) {
	w.need(FeatureESP)
	of := func(channels ...netstate.SAPair) []netstate.Part {
		return []netstate.Part{{Owner: netstate.ChannelOwner, Channels: channels}}
	}
	states := [][]netstate.Part{
		of(channel(2, 1, 2, 3)), of(channel(2, 1, 2, 3), channel(3, 1, 2, 3)), of(channel(2, 2, 3, 4), channel(3, 2, 3, 4)), of(channel(3, 8, 9)), nil,
	}
	var before []netstate.Part
	for _, after := range states {
		for _, c := range netstate.Diff(before, after) {
			w.apply(netstate.Changes{c})
			w.apply(netstate.Changes{c})
		}
		w.wantParts(after)
		for _, p := range w.observe() {
			if len(after) == 0 && len(p.Channels) > 0 {
				w.Errorf("left: %s", Picture([]netstate.Part{p}))
			}
		}
		before = after
	}
	// Keep the SPI but change its key.
	w.lead(nil, states[0])
	other := channel(2, 1, 2, 3)
	other.Sends.Key = netstate.Secret(strings.Repeat("x", 20))
	w.lead(states[0], of(other))
	w.wantParts(of(other))
	w.lead(of(other), nil)
}
