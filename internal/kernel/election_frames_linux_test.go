package kernel

import (
	"net/netip"
	"testing"

	"github.com/docker/libnetwork/internal/netstate"
)

// FuzzElectionFrames checks that whatever a neighbour's frame decodes to survives another encoding.
func FuzzElectionFrames(f *testing.F) {
	var families []electionFrames
	for _, address := range []netip.Addr{netip.MustParseAddr("192.0.2.100"), netip.MustParseAddr("2001:db8::100")} {
		frames := electionFrames{address: address, source: address.Next(), mac: netstate.MAC{2, 0, 0, 0, 0, 1}}
		families = append(families, frames)
		f.Add(frames.announcement(frames.mac))
		for _, frame := range frames.encode(netstate.ElectionMessage{Kind: netstate.ElectionHold, Term: 7, Watched: true}) {
			f.Add(frame)
			f.Add(frame[:len(frame)-1])
		}
	}
	f.Fuzz(func(t *testing.T, frame []byte) {
		for _, frames := range families {
			m, is := frames.decode(frame)
			if !is {
				continue
			}
			frames.mac = m.MAC
			again := frames.encode(m)[0]
			if m.Kind == netstate.ElectionAnswer {
				again = frames.announcement(m.MAC)
			}
			if got, _ := frames.decode(again); got != m {
				t.Errorf("%+v becomes %+v", m, got)
			}
		}
	})
}
