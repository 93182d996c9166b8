package kerneltest

import (
	"slices"

	"github.com/docker/libnetwork/internal/netstate"
)

func (f *Fake) applyChannel(verb netstate.Verb, c netstate.SAPair) {
	f.channels = slices.DeleteFunc(f.channels, func(o netstate.SAPair) bool { return o.Local == c.Local && o.Remote == c.Remote })
	if verb == netstate.Add {
		f.channels = append(f.channels, c)
	}
	slices.SortFunc(f.channels, func(a, b netstate.SAPair) int { return a.Remote.Compare(b.Remote) })
}
