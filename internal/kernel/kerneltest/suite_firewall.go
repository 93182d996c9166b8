package kerneltest

import (
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/internal/netstate"
)

// testRestore checks Restore after another program flushes the firewall between our changes.
func testRestore(_ *testing.T, w *world) {
	network := func(id, subnet string) []netstate.Part {
		return []netstate.Part{{Owner: "network/" + id, Intents: []netstate.Intent{
			{Kind: netstate.Masquerade, Prefix: netip.MustParsePrefix(subnet)},
		}}}
	}
	restore := func(want int) {
		w.Helper()
		if got, err := w.host.Firewall().Restore(w.Context()); got != want || err != nil {
			w.Errorf("restored with %d changes, want %d; error %v", got, want, err)
		}
	}
	flush := func() {
		if fake, ok := w.host.(*Fake); ok {
			fake.FlushFirewall()
			return
		}
		flushFirewall(w.T, w.host)
	}
	one, two := network("1", "10.1.0.0/16"), network("2", "10.2.0.0/16")
	restore(0)
	w.lead(nil, one)
	restore(0)
	flush()
	restore(1)
	w.wantParts(one)
	flush()
	w.lead(nil, two)
	restore(1)
	w.wantParts(append(one, two...))
	w.lead(one, nil)
	flush()
	restore(1)
	w.wantParts(two)
	w.lead(two, nil)
	flush()
	restore(0)
	if parts := w.observe(); len(parts) > 0 && len(parts[len(parts)-1].Intents) > 0 {
		w.Errorf("what was removed is back:\n%s", Picture(parts))
	}
}
