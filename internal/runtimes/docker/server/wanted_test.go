package server

import (
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/plugin/protocol"
)

func TestDifferencesFromAnExistingNetwork(t *testing.T) {
	const overlay, internal, ipv6 = "driver=overlay ", "com.docker.network.internal=true ", "com.docker.network.enable_ipv6=true "
	request := func(options string) wanted {
		w := wanted{Network: engine.Network{EnableIPv4: true}}
		for option := range strings.FieldsSeq(options) {
			key, value, _ := strings.Cut(option, "=")
			if err := w.set(key, value); err != nil {
				t.Fatal(err)
			}
		}
		return w
	}
	for _, c := range []struct{ created, asked, says string }{
		{"", overlay, ""},
		{"encrypted", overlay, ""},
		{internal + ipv6 + "encrypted=false subnet=10.1.0.0/24", overlay + internal + ipv6 + "encrypted=false subnet=10.1.0.0/24", ""},
		{internal + ipv6 + "one_interface=true", "", ""},
		{internal, overlay, "omitting --internal has"},
		{ipv6 + "com.docker.network.enable_ipv4=false", overlay, "omitting --ipv6, --ipv4=false has"},
		{"encrypted=false one_interface=true", overlay, "omitting -o encrypted=false, -o one_interface=true has"},
		{"subnet=10.1.0.0/24,10.2.0.0/24", overlay + "subnet=10.1.0.0/24", "omitting -o subnet=10.2.0.0/24 has"},
		{internal, overlay + ipv6, "no IPv6 subnet; omitting --internal"},
	} {
		created, asked := request(overlay+c.created), request(c.asked)
		cnm.EncryptByDefault(&created.Network)
		if got := asked.ignored(&created.Network); !strings.Contains(got, c.says) || (got == "") != (c.says == "") {
			t.Errorf("created with %q, asked for %q: got %q, want %q", c.created, c.asked, got, c.says)
		}
	}
}

func TestFamiliesOfARequest(t *testing.T) {
	const off = "com.docker.network.enable_ipv4=false "
	for options, want := range map[string]string{
		"":                                   "ipv4",
		off:                                  "ipv4",
		off + "families=ipv4":                "ipv4",
		off + "families=ipv6":                "ipv6",
		off + "families=ipv4,ipv6":           "ipv4 ipv6",
		off + "subnet=10.1.0.0/24":           "ipv4",
		off + "subnet=fd00::/64":             "ipv6",
		off + "subnet=fd00::/64,10.1.0.0/24": "ipv4 ipv6",
		off + "EnableIPv6=true":              "ipv6",
		"EnableIPv6=true":                    "ipv4 ipv6",
		off + "families=both":                "an error",
	} {
		generic := map[string]any{"network": "app"}
		for option := range strings.FieldsSeq(options) {
			key, value, _ := strings.Cut(option, "=")
			generic[key] = value
		}

		w, err := parseWanted(&protocol.CreateNetworkRequest{Options: map[string]any{"com.docker.network.generic": generic}})
		got := map[[2]bool]string{{true, false}: "ipv4", {false, true}: "ipv6", {true, true}: "ipv4 ipv6"}[[2]bool{w.EnableIPv4, w.EnableIPv6}]
		if err != nil {
			got = "an error"
		}
		if got != want {
			t.Errorf("%q: got %s (%v), want %s", options, got, err, want)
		}
	}
}
