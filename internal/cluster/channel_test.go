package cluster_test

import (
	"bytes"
	"net/netip"
	"slices"
	"testing"

	"github.com/docker/libnetwork/internal/cluster"
	"github.com/docker/libnetwork/internal/netstate"
)

func channelKeys(times ...uint64) (keys []cluster.Key) {
	for _, time := range times {
		keys = append(keys, cluster.Key{Time: time, Secret: bytes.Repeat([]byte{byte(time)}, 16)})
	}
	return keys
}

// A host and a Docker Engine must come to the same numbers. This one is what an engine has made of these addresses and this key.
func TestChannelNumberIsDockers(t *testing.T) {
	all, err := cluster.Channels(netip.MustParseAddr("10.9.0.1"), []netip.Addr{netip.MustParseAddr("::ffff:10.9.0.2")}, 4789, channelKeys(42912))
	if err != nil || len(all) != 1 || all[0].Takes[0].SPI != 0xf9aba447 || all[0].Takes[0].Key[16:] != "\xf9\xab\xa4\x47" {
		t.Fatalf("channels %v, %v", all, err)
	}
}

// Over two rotations, in whichever order the hosts follow them, each host can read what the other one sends.
func TestChannelsOutliveRotations(t *testing.T) {
	a, b := netip.MustParseAddr("10.9.0.1"), netip.MustParseAddr("10.9.0.2")
	rings := [][]cluster.Key{channelKeys(3, 1, 2), channelKeys(4, 2, 3), channelKeys(5, 3, 4)}
	channel := func(local, remote netip.Addr, keys []cluster.Key) netstate.SAPair {
		all, err := cluster.Channels(local, []netip.Addr{remote, local, remote}, 4789, keys)
		if err != nil || len(all) != 1 {
			t.Fatalf("channels %v, %v", all, err)
		}
		return all[0]
	}
	for i := range rings {
		for _, j := range []int{i, min(i+1, len(rings)-1)} {
			one, other := channel(a, b, rings[i]), channel(b, a, rings[j])
			for _, pair := range [][2]netstate.SAPair{{one, other}, {other, one}} {
				if !slices.ContainsFunc(pair[1].Takes, pair[0].Sends.Same) {
					t.Errorf("rings %d and %d: %s cannot read what %s sends", i, j, pair[1], pair[0])
				}
			}
		}
	}
	if one := channel(a, b, rings[0]); one.Sends.Key[0] != 2 {
		t.Errorf("a host sends with key %d, and not the second oldest", one.Sends.Key[0])
	}
}

func TestChannelsRefuse(t *testing.T) {
	four, six := netip.MustParseAddr("10.9.0.1"), netip.MustParseAddr("2001:db8::1")
	if _, err := cluster.Channels(six, nil, 4789, channelKeys(1)); err == nil {
		t.Error("a host without IPv4 takes part")
	}
	if _, err := cluster.Channels(four, nil, 4789, nil); err == nil {
		t.Error("there are channels without keys")
	}
	if _, err := cluster.Channels(four, nil, 4789, []cluster.Key{{Secret: []byte("short")}}); err == nil {
		t.Error("a key of 5 bytes was taken")
	}
}
