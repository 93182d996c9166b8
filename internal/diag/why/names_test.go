package why

import (
	"testing"

	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

func TestOwnHostsFile(t *testing.T) {
	for hosts, want := range map[string]bool{
		"10.0.0.9 db": true, "10.0.0.9\tother  DB\r\n": true, "::9 db\n10.0.0.9 db#old\n10.0.0.8 db\n": true,
		"": false, "# 10.0.0.9 db": false, "10.0.0.9 x # db": false, "db 10.0.0.9": false, "10.0.0.9 db2": false,
	} {
		w := newWalk(nil, diag.Options{}, packet{})
		if w.lookup().tryHostsFile([]byte(hosts), "db", nil) != want || (want && w.packet.destination.String() != "10.0.0.9") {
			t.Errorf("%q gives %s", hosts, w.packet.destination)
		}
	}
}

func TestProxyExceptions(t *testing.T) {
	for list, exempt := range map[string]bool{"": false, "*": true, "a, WEB.shop,": true, ".shop": true, "web.shop:80": true, "hop": false, "web": false} {
		w := newWalk(nil, diag.Options{}, packet{protocol: netstate.TCP, port: 80})
		w.lookup().noteProxy(survey.Client{Proxy: "http_proxy", NoProxy: list}, "web.shop")
		if (w.trace.outcome.certainty == doubtful) == exempt {
			t.Errorf("no_proxy=%s: %v", list, w.trace.steps)
		}
	}
}
