package spelling

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestNear(t *testing.T) {
	drivers := []string{"bridge", "host", "ipvlan", "macvlan", "null"}
	options := []string{"com.docker.network.bridge.name", "com.docker.network.driver.mtu", "EnableICC", "com.docker.network.bridge.enable_ip_masquerade"}
	for _, test := range []struct {
		given string
		known []string
		want  []string
	}{
		{"brige", drivers, []string{"bridge"}},
		{"brdige", drivers, []string{"bridge"}},
		{"BRIDGE", drivers, []string{"bridge"}},
		{"vlan", drivers, []string{"ipvlan", "macvlan"}},
		{"overlay", drivers, nil},
		{"weave", drivers, nil},
		{"", drivers, nil},
		{"x", drivers, nil},
		{"mtu", options, options[1:2]},
		{"icc", options, options[2:3]},
		{"masquerade", options, options[3:]},
		{"bridge.nmae", options, options[:1]},
		{"com.docker.network.bridge.nmae", options, options[:1]},
		{"colour", options, nil},
		{"logg", []string{"dnet.loglevel", "daemon.debug"}, []string{"dnet.loglevel"}},
		{"wbe", []string{"db", "web", "web2"}, []string{"web"}},
		{"ls", []string{"dns", "ps", "network"}, []string{"ps"}},
	} {
		if got := Near(test.given, test.known); !slices.Equal(got, test.want) {
			t.Errorf("near %q are %q, want %q", test.given, got, test.want)
		}
	}
}

func TestAdvice(t *testing.T) {
	many := []string{"l", "k", "j", "i", "h", "g", "f", "e", "d", "c", "b", "a"}
	if got := Hint("brige", []string{"host", "bridge"}) + Hint("x", []string{"host", "bridge"}); got != `did you mean "bridge"?available: bridge, host` {
		t.Errorf("hints are %s", got)
	}
	for _, test := range []struct {
		given string
		known []string
		want  string
	}{
		{"brige", []string{"host", "bridge"}, `did you mean "bridge"? available: bridge, host`},
		{"overlay", []string{"host", "bridge"}, `available: bridge, host`},
		{"web", nil, "none available"},
		{"web", []string{"db"}, "available: db"},
		{"xyz", many, "available: a, b, c, d, e, f, g, h, i, j and 2 more"},
	} {
		if got := Advice(test.given, test.known); got != test.want {
			t.Errorf("advice is\n%s\nwant\n%s", got, test.want)
		}
	}
	if got := Meant([]string{"dns", "ps"}); got != `did you mean "dns" or "ps"?` {
		t.Error(got)
	}
}

func TestEdits(t *testing.T) {
	for _, test := range []struct {
		a, b string
		want int
	}{
		{"", "", 0}, {"a", "", 1}, {"", "abc", 3}, {"debug", "debug", 0},
		{"debgu", "debug", 1}, {"adress", "address", 1}, {"kitten", "sitting", 3}, {"ab", "ba", 1},
	} {
		if got := edits(test.a, test.b); got != test.want {
			t.Errorf("edits(%q, %q) = %d, want %d", test.a, test.b, got, test.want)
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		a, b := rapid.String().Draw(t, "a"), rapid.String().Draw(t, "b")
		there, back := edits(a, b), edits(b, a)
		if there != back || there < max(len(a), len(b))-min(len(a), len(b)) || there > max(len(a), len(b)) || (there == 0) != (a == b) {
			t.Errorf("%d there, %d back", there, back)
		}
	})
}
