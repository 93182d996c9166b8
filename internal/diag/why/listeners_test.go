package why

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/docker/libnetwork/internal/cnm"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/kernel/survey"
	"github.com/docker/libnetwork/internal/netstate"
)

func TestClosedContainerPort(t *testing.T) {
	tcp := func(address string) survey.Port {
		return survey.Port{Protocol: netstate.TCP, Address: netip.MustParseAddrPort(address)}
	}
	udp := func(address string) survey.Port {
		return survey.Port{Protocol: netstate.UDP, Address: netip.MustParseAddrPort(address)}
	}

	for _, c := range []struct {
		name         string
		target       survey.Port
		sockets      []survey.Port
		hint, advice string
	}{
		{
			"other TCP port", tcp("10.0.0.2:80"), []survey.Port{tcp("0.0.0.0:8000"), udp("0.0.0.0:514")},
			"; it listens on TCP port 8000", "ss -lntp",
		},
		{
			"other UDP port", udp("10.0.0.2:80"),
			[]survey.Port{tcp("0.0.0.0:8000"), udp("0.0.0.0:514"), udp("127.0.0.1:323")},
			"; it has sockets on UDP port 514", "ss -lnup",
		},
		{"no UDP socket", udp("10.0.0.2:80"), []survey.Port{tcp("0.0.0.0:8000")}, "", "ss -lnup"},
		{
			"same port for TCP", udp("10.0.0.2:80"), []survey.Port{tcp("0.0.0.0:80"), tcp("0.0.0.0:8000")},
			"; it listens on that port only for TCP", "ss -lnup",
		},
		{
			"loopback", tcp("10.0.0.2:80"), []survey.Port{tcp("127.0.0.1:80")},
			"; one listens only on 127.0.0.1:80", diag.FixLoopback,
		},
		{
			"address on another network", tcp("10.0.0.2:80"), []survey.Port{tcp("10.1.0.2:80")},
			"; one listens only on 10.1.0.2:80", "listen on 0.0.0.0 or ::",
		},
		{
			"IPv4 wildcard", tcp("[fd00::2]:80"), []survey.Port{tcp("0.0.0.0:80")},
			"; one listens only on 0.0.0.0:80", "listen on :: too",
		},
		{
			"IPv6 wildcard", tcp("10.0.0.2:80"), []survey.Port{tcp("[::]:80")},
			"; one listens only on [::]:80", "listen on 0.0.0.0 too",
		},
		{"embedded DNS server", udp("10.0.0.2:53"), []survey.Port{udp("127.0.0.11:53")}, "", "ss -lnup"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWalk(new(diag.Scene), diag.Options{}, packet{protocol: c.target.Protocol})
			w.containers().endAtClosedPort(&cnm.Sandbox{ContainerID: "web"}, c.target.Address, c.sockets)

			if got, want := w.trace.steps[0].What, noProcess+c.target.Address.String()+c.hint; got != want {
				t.Errorf("the step is %q, want %q", got, want)
			}
			if !strings.Contains(w.trace.advice, c.advice) {
				t.Errorf("the advice is %q, want %q", w.trace.advice, c.advice)
			}
		})
	}
}
