package bridge_test

import (
	"strings"
	"testing"
	"time"

	"github.com/docker/libnetwork"
	"github.com/docker/libnetwork/httpapi"
	"github.com/docker/libnetwork/internal/diag"
	"github.com/docker/libnetwork/internal/diag/why"
	"github.com/docker/libnetwork/internal/engine"
	"github.com/docker/libnetwork/internal/kernel/kerneltest"
	"github.com/docker/libnetwork/test/fixture"
)

// The rule of a second uplink also takes the host's own connections to that address, so why must not say that they arrive.
func TestWhyBesideSourceRule(t *testing.T) {
	l := fixture.NewLAN(t)
	c := l.Open(t)
	fixture.Published(t, c, fixture.Must[libnetwork.Network](t)(c.NewNetwork("bridge", "n", "")), "web", fixture.TCP(80, 8080))
	l.Uplink(t, "lan1", []string{"198.18.0.1"}, []string{"198.18.0.2"})
	why := func() httpapi.Explanation {
		o := diag.Options{Engine: c.(interface{ Engine() *engine.Engine }).Engine()}
		return fixture.Must[httpapi.Explanation](t)(why.Explain(t.Context(), o, "host", "198.18.0.1", 8080, "tcp"))
	}
	if e := why(); e.Outcome != httpapi.OutcomeArrives {
		t.Errorf("without the rule: %+v", e)
	}

	fixture.Run(t, l.Host, "sh", "-ec", "ip route add default via 198.18.0.2 table 100; ip rule add from 198.18.0.1 lookup 100")
	if answer, err := kerneltest.Ask(l.Host, "tcp", "198.18.0.1:8080", 300*time.Millisecond); err == nil {
		t.Errorf("the answer is %q", answer)
	}
	e := why()
	_, command, advised := strings.Cut(e.Next, ": ")
	if e.Outcome != httpapi.OutcomeUnknown || !advised {
		t.Fatalf("with the rule: %+v", e)
	}
	fixture.Run(t, l.Host, "sh", "-ec", command)
	fixture.Must[string](t)(kerneltest.Ask(l.Host, "tcp", "198.18.0.1:8080", kerneltest.Limit))
	fixture.Empty(t, c)
}
