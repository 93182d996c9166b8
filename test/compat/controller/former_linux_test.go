package controller_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/datastore/bolt"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// formerRecords are what a library of 2021 writes: records by their keys, with only those fields that differ from network to
// network.
func formerRecords(t *testing.T) map[string]string {
	t.Helper()
	quote := func(value any) string { return string(fixture.Must[[]byte](t)(json.Marshal(value))) }
	subnet := func(pool, gateway string) string {
		return quote([]map[string]string{{"IPAMData": quote(map[string]string{"AddressSpace": "LocalDefault", "Pool": pool, "Gateway": gateway}), "PoolID": "LocalDefault/" + pool}})
	}
	record := func(fields map[string]any) string {
		all := map[string]any{
			"networkType": "bridge", "scope": "local", "ipamType": "default", "persist": true, "inDelete": false, "loadBalancerMode": "NAT",
			"created": "2021-05-04T03:02:01.000000001Z", "ipamV4Config": `[{"PreferredPool":"","SubPool":"","Gateway":"","AuxAddresses":null}]`,
		}
		maps.Copy(all, fields)
		return quote(all)
	}
	options := func(driver map[string]string) map[string]any {
		return map[string]any{"com.docker.network.enable_ipv6": false, "com.docker.network.generic": driver}
	}
	id := func(digit string) string { return strings.Repeat(digit, 64) }
	const networks, bridges = "docker/network/v1.0/network/", "docker/network/v1.0/bridge/"
	return map[string]string{
		networks + id("a") + "/": record(map[string]any{
			"id": id("a"), "name": "web", "enableIPv6": true, "attachable": true, "labels": map[string]string{"a": "b"},
			"generic":      options(map[string]string{"com.docker.network.bridge.name": "web0"}),
			"ipamV4Config": `[{"PreferredPool":"10.70.0.0/24","SubPool":"10.70.0.64/26","Gateway":"10.70.0.254","AuxAddresses":{"x":"10.70.0.65"}}]`,
			"ipamV4Info":   subnet("10.70.0.0/24", "10.70.0.254/24"),
			"ipamV6Config": `[{"PreferredPool":"fd70::/64","SubPool":"","Gateway":"","AuxAddresses":null}]`,
			"ipamV6Info":   subnet("fd70::/64", "fd70::1/64"),
		}),
		bridges + id("a") + "/":  quote(map[string]any{"BridgeName": "web0", "BridgeIfaceCreator": 1}),
		networks + id("b") + "/": record(map[string]any{"id": id("b"), "name": "plain", "generic": options(nil), "internal": true, "ipamV4Info": subnet("172.23.0.0/16", "172.23.0.1/16")}),
		bridges + id("b") + "/":  quote(map[string]any{"BridgeName": "br-bbbbbbbbbbbb", "BridgeIfaceCreator": 1}),
		// One whose bridge the user has made, and one that is half gone.
		networks + id("c") + "/": record(map[string]any{
			"id": id("c"), "name": "own", "generic": options(map[string]string{"com.docker.network.bridge.name": "own0"}), "ipamV4Info": subnet("172.24.0.0/16", "172.24.0.1/16"),
		}),
		bridges + id("c") + "/":               quote(map[string]any{"BridgeName": "own0", "BridgeIfaceCreator": 2}),
		networks + id("d") + "/":              record(map[string]any{"id": id("d"), "name": "half", "inDelete": true}),
		networks + id("e") + "/":              record(map[string]any{"id": id("e"), "name": "bridge", "generic": options(map[string]string{"com.docker.network.bridge.default_bridge": "true"})}),
		networks + id("f") + "/":              "{",
		"docker/network/v1.0/endpoint_count/": "",
	}
}

// storeFormer writes records into the database of a library of 2021.
func storeFormer(t *testing.T, dataDir string, records map[string]string) {
	t.Helper()
	path := filepath.Join(dataDir, "network/files/local-kv.db")
	store := fixture.Must[*bolt.Store](t)(bolt.Open(path, bolt.Options{}))
	if err := store.Update(context.Background(), func(tx cnm.Tx) error {
		for key, value := range records {
			if err := tx.Put(key, []byte("\x07\x00\x00\x00\x00\x00\x00\x00"+value)); err != nil {
				return err
			}
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
}

// The original stores no gateway in the user's request if it has inferred one.
func TestFormerMacvlanKeepsItsGateway(t *testing.T) {
	kerneltest.NeedFeature(t, kerneltest.FeatureMacvlan)
	s := fixture.NewScratch(t)
	id := strings.Repeat("a", 64)
	storeFormer(t, s.Data, map[string]string{"docker/network/v1.0/network/" + id + "/": `{
		"id": "` + id + `", "name": "lan", "networkType": "macvlan", "scope": "local", "ipamType": "default", "persist": true,
		"generic": {"com.docker.network.generic": {"parent": "uplink0"}},
		"ipamV4Config": "[{\"PreferredPool\":\"10.71.0.0/24\"}]",
		"ipamV4Info": "[{\"IPAMData\":\"{\\\"Pool\\\":\\\"10.71.0.0/24\\\",\\\"Gateway\\\":\\\"10.71.0.1/24\\\"}\"}]"}`})
	fixture.Run(t, s.Host, "ip", "link", "add", "uplink0", "type", "bridge")

	lan := fixture.Must[libnetwork.Network](t)(s.Open(t).NetworkByName("lan"))
	if subnets, _ := lan.Info().IpamInfo(); subnets[0].Gateway.String() != "10.71.0.1/24" {
		t.Errorf("the gateway is %s", subnets[0].Gateway)
	}
}

// TestFormerNetworks are taken over from the records and the links of a library of 2021, once.
func TestFormerNetworks(t *testing.T) {
	s := fixture.NewScratch(t)
	storeFormer(t, s.Data, formerRecords(t))
	for _, link := range []string{"web0", "br-bbbbbbbbbbbb", "own0"} {
		fixture.Run(t, s.Host, "ip", "link", "add", link, "type", "bridge")
	}
	c := s.Open(t)
	describe := func(c libnetwork.NetworkController) string {
		var all []string
		for _, n := range c.Networks() {
			info := n.Info()
			four, six := info.IpamInfo()
			_, _, asked, _ := info.IpamConfig()
			line := fmt.Sprint(n.Name(), " ", n.ID()[:1], " ", n.Type(), " ", info.Internal(), info.Attachable(), info.IPv6Enabled(), info.Labels(), info.DriverOptions())
			for _, subnet := range slices.Concat(four, six) {
				line += fmt.Sprint(" ", subnet.Pool, " ", subnet.Gateway)
			}
			all = append(all, line+" "+asked[0].SubPool+fmt.Sprint(asked[0].AuxAddresses))
		}
		slices.Sort(all)
		return strings.Join(all, "\n")
	}
	const want = `own c bridge false false false map[] map[com.docker.network.bridge.name:own0] 172.24.0.0/16 172.24.0.1/16 map[]
plain b bridge true false false map[] map[] 172.23.0.0/16 172.23.0.1/16 map[]
web a bridge false true true map[a:b] map[com.docker.network.bridge.name:web0] 10.70.0.0/24 10.70.0.254/24 fd70::/64 fd70::1/64 10.70.0.64/26map[x:10.70.0.65]`
	if got := describe(c); got != want {
		t.Errorf("the networks are\n%s\nwant\n%s", got, want)
	}
	for _, n := range c.Networks() {
		if err := n.Delete(); err != nil {
			t.Error(err)
		}
	}
	if links := fixture.Run(t, s.Host, "ip", "-brief", "link", "show", "type", "bridge"); strings.Count(links, "\n") != 1 || !strings.HasPrefix(links, "own0") {
		t.Errorf("the host has the bridges\n%s", links)
	}
	c.Stop()
	if got := describe(s.Open(t)); got != "" {
		t.Errorf("networks that were deleted are back:\n%s", got)
	}
}
