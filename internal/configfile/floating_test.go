package configfile

import (
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork/internal/cnm"
)

func TestRoutedAddresses(t *testing.T) {
	const four, command = "[[dnet.floating]]\naddress = '203.0.113.10'\n", "command = ['/bin/move', 'a b']\n"
	f, err := parse(four + command + "[[dnet.floating]]\naddress = '2001:DB8::10'\ntimeout = '5s'\n" + command)
	if err != nil {
		t.Fatal(err)
	}
	want := []cnm.RoutedAddress{
		{Address: netip.MustParseAddr("203.0.113.10"), Command: []string{"/bin/move", "a b"}, Timeout: 30 * time.Second},
		{Address: netip.MustParseAddr("2001:db8::10"), Command: []string{"/bin/move", "a b"}, Timeout: 5 * time.Second},
	}
	if got, err := ParseRouted(f.Dnet.Floating); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	at := func(address string) string { return "[[dnet.floating]]\naddress = '" + address + "'\n" + command }
	for text, says := range map[string]string{
		four:                                  "must start with an absolute path",
		four + "command = ['move']":           "must start with an absolute path",
		four + "command = '/bin/move a'":      "dnet.floating.command",
		four + `command = ["/bin/m\u0000"]`:   "zero byte",
		four + command + "timeout = 30":       "write it with a unit",
		four + command + "timeout = '-1s'":    "is not from 1s to 10m0s",
		four + command + "timeout = '11m'":    "is not from 1s to 10m0s",
		four + command + "timout = '5s'":      "dnet.floating.timeout",
		four + command + four + command:       "named twice",
		"[[floating]]\naddress = '192.0.2.1'": "dnet.floating",
		at(""):                                "want one IP address",
		at("203.0.113.10/32"):                 "without a prefix length",
		at("127.0.0.1"):                       "want a unicast address",
		at("224.0.0.1"):                       "want a unicast address",
		at("::ffff:203.0.113.10"):             "want a unicast address",
		at("2001:db8::1%eth0"):                "want a unicast address",
	} {
		if _, err := parse(text); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v; want %q", text, err, says)
		}
	}
}
