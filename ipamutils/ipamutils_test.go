package ipamutils_test

import (
	"encoding/json"
	"net"
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/ipamutils"
	"github.com/docker/libnetwork/types"
)

func TestDefaults(t *testing.T) {
	local, global := ipamutils.GetLocalScopeDefaultNetworks(), ipamutils.GetGlobalScopeDefaultNetworks()
	for _, test := range []struct {
		subnets     []*net.IPNet
		count       int
		first, last string
	}{{local, 31, "172.17.0.0/16", "192.168.240.0/20"}, {global, 65536, "10.0.0.0/24", "10.255.255.0/24"}} {
		if len(test.subnets) != test.count || test.subnets[0].String() != test.first || test.subnets[test.count-1].String() != test.last {
			t.Errorf("%d subnets from %s to %s", len(test.subnets), test.subnets[0], test.subnets[len(test.subnets)-1])
		}
		for i, subnet := range test.subnets[1:] {
			before, now := netip.MustParsePrefix(test.subnets[i].String()), netip.MustParsePrefix(subnet.String())
			if !before.Addr().Less(now.Addr()) || before.Overlaps(now) {
				t.Fatalf("%s comes before %s", before, now)
			}
		}
	}
	if local[14].String() != "172.31.0.0/16" || local[15].String() != "192.168.0.0/20" {
		t.Errorf("after the 14th: %s, %s", local[14], local[15])
	}
}

func TestConfigure(t *testing.T) {
	defer func() {
		if err := ipamutils.ConfigLocalScopeDefaultNetworks(nil); err != nil || len(ipamutils.GetLocalScopeDefaultNetworks()) != 31 {
			t.Errorf("the first subnets do not come back: %v", err)
		}
	}()
	for _, test := range []struct {
		supplies string
		want     []string // none means that the supplies are refused
	}{
		{`[{"base":"10.8.0.0/14","size":16}]`, []string{"10.8.0.0/16", "10.9.0.0/16", "10.10.0.0/16", "10.11.0.0/16"}},
		{`[{"base":"192.0.2.77/25","size":26}]`, []string{"192.0.2.0/26", "192.0.2.64/26"}},
		{`[{"base":"192.0.2.0/24","size":24},{"base":"198.51.100.0/31","size":32}]`, []string{"192.0.2.0/24", "198.51.100.0/32", "198.51.100.1/32"}},
		{`[{"base":"2001:db8::/62","size":64}]`, []string{"2001:db8::/64", "2001:db8:0:1::/64", "2001:db8:0:2::/64", "2001:db8:0:3::/64"}},
		{`[{"base":"2001:db8::/126","size":127}]`, []string{"2001:db8::/127", "2001:db8::2/127"}},
		{`[{"base":"2001:db8::/3","size":4}]`, []string{"2000::/4", "3000::/4"}},
		{`[{"base":"10.0.0.0/8","size":7}]`, nil},
		{`[{"base":"10.0.0.0/8","size":33}]`, nil},
		{`[{"base":"10.0.0.0/8"}]`, nil},
		{`[{"base":"10.0.0.0","size":24}]`, nil},
		{`[{"base":"x","size":24}]`, nil},
		{`[{"size":24}]`, nil},
		{`[{"base":"10.0.0.0/8","size":-1}]`, nil},
		{`[{"base":"192.0.2.0/24","size":24},{"base":"2001:db8::/32","size":64}]`, nil},
		{`[{"base":"::/0","size":128}]`, nil},
		{`[null]`, nil},
	} {
		var supplies []*ipamutils.NetworkToSplit
		if err := json.Unmarshal([]byte(test.supplies), &supplies); err != nil {
			t.Fatal(err)
		}
		before := ipamutils.GetLocalScopeDefaultNetworks()
		err := ipamutils.ConfigLocalScopeDefaultNetworks(supplies)
		got := ipamutils.PredefinedLocalScopeDefaultNetworks
		if test.want == nil {
			if _, ok := err.(types.BadRequestError); !ok || len(got) != len(before) || got[0] != before[0] {
				t.Errorf("%s: error %v, then %v", test.supplies, err, got)
			}
			continue
		}
		if err != nil || len(got) != len(test.want) {
			t.Errorf("%s: got %v, error %v", test.supplies, got, err)
			continue
		}
		for i := range got {
			if got[i].String() != test.want[i] {
				t.Errorf("%s: got %v, want %v", test.supplies, got, test.want)
			}
		}
	}
	if got := len(ipamutils.GetGlobalScopeDefaultNetworks()); got != 65536 {
		t.Errorf("the global subnets changed with the local ones: %d", got)
	}
}

func BenchmarkGlobal(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		if err := ipamutils.ConfigGlobalScopeDefaultNetworks([]*ipamutils.NetworkToSplit{{Base: "10.0.0.0/8", Size: 24}}); err != nil {
			b.Fatal(err)
		}
	}
}
